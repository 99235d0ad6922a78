import { defineKind, Type } from 'order-ingestion';

/** Medication orders, received over HTTP. */
export const newOrder = defineKind({
  name: 'new-order',
  data: Type.Object(
    {
      medicationId: Type.String({ minLength: 1, maxLength: 200 }),
      sender_userId: Type.String({ minLength: 1, maxLength: 200 }),
      status: Type.Optional(Type.Array(Type.String({ minLength: 1, maxLength: 200 }), { minItems: 1, maxItems: 50 })),
    },
    { examples: [{ medicationId: 'aspirin-500', sender_userId: 'u-17', status: ['PENDING'] }] },
  ),
  title: ({ medicationId }) => medicationId,
  handle: ({ medicationId, sender_userId, status = ['PENDING'] }) => ({
    medication_id: medicationId,
    sender_user_id: sender_userId,
    status,
  }),
  table: 'new_orders',
  columns: ['medication_id', 'sender_user_id', 'status'],
  schema: new URL('table.sql', import.meta.url),
  http: { path: '/queue/neworder', role: 'anyone', answer: 'Order queued successfully' },
});
