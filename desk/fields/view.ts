// A letter as readers see it. Pages, stored fields and links all use this view, so none of them can reveal more than another.
import { fieldsOf } from '../../messages/body.ts';
import { hideCredentials } from '../../messages/credentials.ts';
import type { LetterBody } from '../../messages/fields/body.ts';
import { propertiesOf, type View } from '../../messages/fields/view.ts';
import { hideInBody } from '../../messages/hide.ts';
import { inheritLongNumbers, parseAsWritten } from '../../messages/json.ts';
import { originalExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import type { StoredLetter } from '../letter.ts';
import { bodyOf, metadataOfLetter } from './body.ts';
import { hasLetterCredentials, type Showing, valuesOfLetter } from './mask.ts';

type Shown = Record<string, unknown>;

/** `parseJson` is faster than the default, if the spelling of numbers does not matter. */
export function viewOfLetter({ hide, sendsBack }: Showing, letter: StoredLetter, parse = parseAsWritten): View {
  const body = bodyOf(letter, sendsBack?.decode, parse);
  if (!hide && !hasLetterCredentials(letter))
    return { ...metadataIn(metadataOfLetter(letter), letter.death), body, hide: [] };
  const values = valuesOfLetter(letter, body);
  const shown = fieldsOf(hide ? hideInBody(hide, values) : hideCredentials(values));
  const received = fieldsOf(shown.received);
  return {
    ...metadataIn(received, received.death),
    body: hide ? withoutHidden(body, shown) : withoutCredentials(body, shown),
    hide: hide ?? [],
  };
}

/** A letter's death has the route on which it first arrived, and the expiration that the broker has removed. */
function metadataIn(received: object, place: unknown): Pick<View, 'properties' | 'headers'> {
  const death = fieldsOf(place);
  const properties = propertiesOf(received);
  const exchange = death.exchange ?? properties.exchange;
  properties.key = death.routingKey ?? properties.key;
  properties.exchange = typeof exchange === 'string' ? originalExchangeOf(exchange) : undefined;
  properties.expiration ??= death.expiration;
  return { properties, headers: fieldsOf(fieldsOf(received).headers) };
}

const jsonIn = (shown: Shown) => inheritLongNumbers({ data: shown.data }, shown);

function withoutCredentials(body: LetterBody, shown: Shown): LetterBody {
  if (body.format === 'json') return { ...body, json: jsonIn(shown) };
  return 'text' in body ? { ...body, text: String(fieldsOf(shown.received).text) } : body;
}

function withoutHidden(body: LetterBody, shown: Shown): LetterBody {
  // The error of a decoder may quote the body.
  const decodeError = body.decodeError === undefined ? undefined : 'decode failed';
  const { bytes, compression } = body;
  if (body.format === 'json') return { ...body, json: jsonIn(shown), decodeError };
  return { format: 'text' in body ? 'hidden' : body.format, bytes, compression, decodeError };
}
