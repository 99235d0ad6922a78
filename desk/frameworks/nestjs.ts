// The microservices of NestJS put the name of an event beside its data.
import { fieldsOf } from '../../messages/body.ts';
import type { Framework } from './framework.ts';

export const nestJs: Framework = {
  name: 'NestJS',
  recognizes: ({ data }) => 'data' in fieldsOf(data) && Boolean(fieldsOf(data).pattern),
  typeOf({ data }) {
    const { pattern } = fieldsOf(data);
    return typeof pattern === 'string' ? pattern : JSON.stringify(pattern);
  },
};
