// `start` writes the address of the web process and a token to .local/running.env.
const web = process.env.INGESTION_URL ?? 'http://127.0.0.1:8000';
const at = new Date().toISOString();
const response = await fetch(`${web}/readings`, {
  method: 'POST',
  headers: {
    authorization: `Bearer ${process.env.INGESTION_TOKEN ?? ''}`,
    'content-type': 'application/json',
    'idempotency-key': `cellar:${at}`,
  },
  body: JSON.stringify({ sensor: 'cellar', celsius: 11.5, at }),
});
if (!response.ok) throw new Error(await response.text());

export {};
