// The exports of 'order-ingestion/webhooks'.
export {
  InvalidSignatureError,
  isSameSignature,
  type SenderWebhook,
  type Webhook,
  type WebhookEvent,
  type WebhookRequest,
} from './hook.ts';
export {
  github,
  type SenderOptions,
  shopify,
  standardWebhooks,
  stripe,
  type TimedSenderOptions,
  type UntimedSenderOptions,
} from './senders.ts';
