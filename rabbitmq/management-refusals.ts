// The refusals of a management API that a tag for our user would not cure.

export const BASIC_AUTH_OFF = 'basic authentication is turned off there (management.disable_basic_auth)';
export const LAVINMQ = 'the broker is LavinMQ';
export const NOT_RABBITMQ = "it does not answer like RabbitMQ's management API, so we have not sent it the password";
export const REDIRECTS = 'it redirects to another server, which does not get the password';

const REMEDIES = [
  [
    BASIC_AUTH_OFF,
    'We cannot log in with OAuth 2, so set management.disable_basic_auth = false on a node, and name it in RABBITMQ_MANAGEMENT_URL',
  ],
  [LAVINMQ, 'We support only RabbitMQ, whose API and permissions are different'],
  [NOT_RABBITMQ, 'Set RABBITMQ_MANAGEMENT_URL to the address of that API'],
  [REDIRECTS, 'Set RABBITMQ_MANAGEMENT_URL to the final address of the API'],
] as const;

/** Takes the message of a `ManagementError`. Returns a sentence without a period, or undefined if the caller's usual advice applies. */
export const remedyForRefusal = (error = ''): string | undefined =>
  REMEDIES.find(([reason]) => error.includes(reason))?.[1];
