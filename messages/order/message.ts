// The schema has moved. Programs written against release 1.0.0 import it from here.
export * from '../../plugins/orders/message.ts';
