// The refusals of a management API that a tag for our user would not cure.
import { remedyForCertificate } from './tls.ts';

export const BASIC_AUTH_OFF = 'basic authentication is turned off there (management.disable_basic_auth)';
export const LAVINMQ = 'the broker is LavinMQ';
export const NO_PASSWORD = 'it needs a password, and a URL with auth_mechanism=external has none';
export const NOT_RABBITMQ = "it does not answer like RabbitMQ's management API, so we have not sent it the password";
export const REDIRECTS = 'it redirects to another server, which does not get the password';

const REMEDIES = [
  [
    BASIC_AUTH_OFF,
    'We cannot log in with OAuth 2, so set management.disable_basic_auth = false on a node, and name it in RABBITMQ_MANAGEMENT_URL',
  ],
  [LAVINMQ, 'We support only RabbitMQ, whose API and permissions are different'],
  [NO_PASSWORD, 'Set RABBITMQ_MANAGEMENT_URL with a user and a password, as in https://user:password@host:15671'],
  [REDIRECTS, 'Set RABBITMQ_MANAGEMENT_URL to the final address of the API'],
] as const;

/** Takes the message of a `ManagementError`. Returns a sentence without a period, or undefined if the caller's usual advice applies. */
export function remedyForRefusal(error = ''): string | undefined {
  if (error.includes(NOT_RABBITMQ))
    return withHostedAddress('Set RABBITMQ_MANAGEMENT_URL to the address of that API', error);
  return REMEDIES.find(([reason]) => error.includes(reason))?.[1] ?? remedyForCertificate(error);
}

/** Returns the address from the message of a `ManagementError`, if it shows that the API is not there. */
export function missedAddressIn(error: string): URL | undefined {
  const [, address = '', status] = /(https?:\/\/\S+) (?:does not respond|responded with (\d+))/.exec(error) ?? [];
  const isRefused = (status === '401' || status === '403') && !error.includes(NOT_RABBITMQ);
  return !isRefused && URL.canParse(address) ? new URL(address) : undefined;
}

/** Appends where hosted brokers have their API, if the error shows that we have looked for it elsewhere. */
export function withHostedAddress(advice: string, error: string): string {
  const missed = missedAddressIn(error);
  if (!missed || missed.href === `https://${missed.hostname}/`) return advice;
  return `${advice}. Amazon MQ and CloudAMQP have the API on port 443 of the broker's host: RABBITMQ_MANAGEMENT_URL=https://${missed.hostname}`;
}
