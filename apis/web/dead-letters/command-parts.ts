// The routes that start operations share these.
import Type from 'typebox';
import { MAX_BODY_BYTES } from '../../../messages/body.ts';
import { errorAnswers } from '../../http/errors.ts';
import { Operation } from './operation-view.ts';

export const comment = Type.Optional(Type.String({ maxLength: 1_000, description: 'A reason for the history.' }));

export const started = {
  202: Operation,
  ...errorAnswers({ 404: 'There is no such message.', 409: 'The state of the message does not allow it.' }),
};

/** In bytes. Leaves room for a thousand IDs, or for a body with escaped characters. */
export const bodyLimit = 2 * MAX_BODY_BYTES;
