// The kind has moved. Programs written against release 1.0.0 import it from here.
export { order, orderRow } from '../../plugins/orders/kind.ts';
