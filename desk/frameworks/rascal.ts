// Rascal records a failure, and how it has encrypted the body, in one header.
import { fieldsOf } from '../../messages/body.ts';
import { filterTable } from '../../rabbitmq/field-tables.ts';
import type { Framework } from './framework.ts';
import { joined, keyOf, textOf } from './values.ts';

export const rascal: Framework = {
  name: 'Rascal',
  recognizes: ({ headers }) => headers.rascal !== undefined,
  reportOf({ headers }) {
    const { error, originalQueue, originalExchange, originalRoutingKey } = fieldsOf(headers.rascal);
    const { code, message } = fieldsOf(error);
    return {
      error: joined(code, message),
      queue: textOf(originalQueue),
      exchange: textOf(originalExchange),
      routingKey: keyOf(originalRoutingKey),
    };
  },
  resetHeader: (name, value) =>
    name === 'rascal' ? filterTable(value, ([field]) => field !== 'error' && field !== 'recovery') : undefined,
};
