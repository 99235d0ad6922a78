import { deadLettersOf, defineConfig, runConsumer, runWeb } from 'order-ingestion';

const config = defineConfig({ kinds: [deadLettersOf('billing.dlq')] });
await (process.argv[2] === 'web' ? runWeb : runConsumer)(process.env, config);
