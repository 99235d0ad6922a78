import { defineConfig } from 'order-ingestion';
import { welcome } from './kinds/welcome.js';

export default defineConfig({
  kinds: [welcome],
  keep: { stored: '30d', discarded: '90d' },
  settings: { DESK_READING: 'private' },
  async services({ onStop }) {
    const { NestFactory } = await import('@nestjs/core');
    const { AppModule } = await import('./app.module.js');
    const { Mailer } = await import('./mailer.js');
    const app = await NestFactory.createApplicationContext(AppModule, { abortOnError: false });
    onStop(() => app.close());
    return { mailer: app.get(Mailer) };
  },
});
