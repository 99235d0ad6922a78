import { InvalidMessageError, sendIn } from 'order-ingestion/client';
import { welcome } from '@/kinds/welcome';
import { db } from '@/lib/db';

export async function POST(request: Request): Promise<Response> {
  const { email } = (await request.json()) as { email: string };
  try {
    return Response.json({ id: await sendIn(db, welcome, { to: email }) }, { status: 202 });
  } catch (error) {
    if (error instanceof InvalidMessageError) return Response.json({ error: error.message }, { status: 400 });
    throw error;
  }
}
