import { sendIn } from 'order-ingestion/client';
import { welcome } from '@/kinds/welcome';
import { db } from '@/lib/db';

async function signUp(form: FormData): Promise<void> {
  'use server';
  await sendIn(db, welcome, { to: String(form.get('email')) });
}

export default function Page() {
  return (
    <form action={signUp}>
      <input name="email" type="email" aria-label="Email" required />
      <button>Sign up</button>
    </form>
  );
}
