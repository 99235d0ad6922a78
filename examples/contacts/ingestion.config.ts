import { defineConfig } from 'order-ingestion';
import { approval, contact, upload } from './kinds.ts';

export default defineConfig({ broker: false, kinds: [upload, contact, approval] });
