import { defineConfig, defineKind, Type, Unavailable } from 'order-ingestion';

const INDEX = process.env.INDEX_URL ?? 'http://127.0.0.1:9200/articles/_doc';

async function send(id: number, request: RequestInit): Promise<void> {
  const { ok, status } = await fetch(`${INDEX}/${id}`, { headers: { 'content-type': 'application/json' }, ...request });
  if (status === 503) throw new Unavailable('the search index');
  // The index may never have had a row that is deleted.
  if (!ok && !(request.method === 'DELETE' && status === 404))
    throw new Error(`the index answered with status ${status}`);
}

export const searchIndex = defineKind({
  name: 'search-index',
  data: Type.Object({ id: Type.Integer(), title: Type.String() }),
  lane: { concurrency: 10 },
  handle: ({ id, title }, { signal }) => send(id, { method: 'PUT', body: JSON.stringify({ title }), signal }),
  onDelete: ({ id }, { signal }) => send(id, { method: 'DELETE', signal }),
});

export default defineConfig({
  sources: {
    blog: {
      url: process.env.BLOG_DATABASE_URL,
      tables: { 'public.articles': { kind: searchIndex, columns: ['id', 'title'], where: 'not is_draft' } },
    },
  },
});
