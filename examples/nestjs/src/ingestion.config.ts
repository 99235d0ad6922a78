import { defineConfig } from 'order-ingestion';
import { welcome } from './kinds/welcome.js';

export default defineConfig({
  kinds: [welcome],
  databaseUrl: process.env.DATABASE_URL,
  broker: false,
  keep: { stored: '30d', discarded: '90d', data: '7d', result: '7d' },
  async services({ onStop }) {
    const { NestFactory } = await import('@nestjs/core');
    const { AppModule } = await import('./app.module.js');
    const { Mailer } = await import('./mailer.js');
    const app = await NestFactory.createApplicationContext(AppModule, { abortOnError: false });
    onStop(() => app.close());
    return { mailer: app.get(Mailer) };
  },
});
