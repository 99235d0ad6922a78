import { deadLettersOf, defineConfig, runConsumer, runWeb } from 'order-ingestion';

const [role, variant] = process.argv.slice(2);
const options = variant === 'retrying' ? { retries: { attempts: 2, delays: ['10ms'] }, watch: '1s' } : {};
const config = defineConfig({ kinds: [deadLettersOf('billing.dlq', options)] });
await (role === 'web' ? runWeb : runConsumer)(process.env, config);
