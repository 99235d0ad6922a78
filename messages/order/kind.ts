// The kind has moved. Programs written against release 1.0.0 import it from here.
export { orderRow } from '../../plugins/orders/handler.ts';
export { order } from '../../plugins/orders/kind.ts';
