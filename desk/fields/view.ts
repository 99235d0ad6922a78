// A letter as readers see it. Pages, stored fields and links all use this view, so none of them can reveal more than another.
import { fieldsOf } from '../../messages/body.ts';
import type { LetterBody } from '../../messages/fields/body.ts';
import { propertiesOf, type View } from '../../messages/fields/view.ts';
import { inheritLongNumbers, parseAsWritten } from '../../messages/json.ts';
import { originalExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import type { StoredLetter } from '../letter.ts';
import { bodyOf } from './body.ts';
import { type LetterValues, withoutCredentials, withoutHiddenFields } from './hide.ts';
import { hasLetterCredentials, receivedOfLetter, type Showing, valuesOfLetter } from './mask.ts';

/** `parseJson` is faster than the default, if the spelling of numbers does not matter. */
export function viewOfLetter({ hide, sendsBack }: Showing, letter: StoredLetter, parse = parseAsWritten): View {
  const body = bodyOf(letter, sendsBack?.decode, parse);
  if (hide) {
    const shown = withoutHiddenFields(hide, valuesOfLetter(letter, body));
    return viewWith(shown.received, bodyWithoutHidden(body, shown), hide);
  }
  if (!hasLetterCredentials(letter)) return viewWith(receivedOfLetter(letter), body, []);
  const shown = withoutCredentials(valuesOfLetter(letter, body));
  return viewWith(shown.received, bodyWithoutCredentials(body, shown), []);
}

/** A letter's death has the route on which it first arrived, and the expiration that the broker has removed. */
function viewWith(received: LetterValues['received'], body: LetterBody, hide: View['hide']): View {
  // `hide` may name these parts, which are then a text.
  const [death, headers] = [fieldsOf(received.death), fieldsOf(received.headers)];
  const properties = propertiesOf(received);
  const exchange = death.exchange ?? properties.exchange;
  properties.key = death.routingKey ?? properties.key;
  properties.exchange = typeof exchange === 'string' ? originalExchangeOf(exchange) : undefined;
  properties.expiration ??= death.expiration;
  return { properties, headers, body, hide };
}

const jsonIn = (shown: LetterValues) => inheritLongNumbers({ data: shown.data }, shown);

function bodyWithoutCredentials(body: LetterBody, shown: LetterValues): LetterBody {
  if (body.format === 'json') return { ...body, json: jsonIn(shown) };
  return 'text' in body ? { ...body, text: shown.text ?? '' } : body;
}

function bodyWithoutHidden(body: LetterBody, shown: LetterValues): LetterBody {
  // The error of a decoder may quote the body.
  const decodeError = body.decodeError === undefined ? undefined : 'decode failed';
  const { bytes, compression } = body;
  if (body.format === 'json') return { ...body, json: jsonIn(shown), decodeError };
  return { format: 'text' in body ? 'hidden' : body.format, bytes, compression, decodeError };
}
