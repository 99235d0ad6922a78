import { Body, Controller, Post } from '@nestjs/common';
import { sendIn } from 'order-ingestion/client';
import { Pool } from 'pg';
import { welcome } from './kinds/welcome.js';

@Controller('sign-up')
export class SignUpController {
  private readonly db = new Pool({ connectionString: process.env.DATABASE_URL });
  onApplicationShutdown = (): Promise<void> => this.db.end();

  @Post()
  signUp(@Body('email') to: string): Promise<string> {
    return sendIn(this.db, welcome, { to });
  }
}
