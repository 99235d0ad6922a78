-- How far each import came, written in the transaction that inserts its orders. So an import that was interrupted can continue where it
-- ended, without a row twice.
create table imports (
  import_id        uuid primary key,
  -- The client's Idempotency-Key, and a hash of the file and the query that came with it.
  idempotency_key  text unique,
  request          text not null,
  format           text not null,
  bytes            bigint not null,
  -- How many rows the file has, and how many of them are done, with the line of the last one.
  file_rows        bigint not null,
  done_rows        bigint not null default 0,
  last_line        bigint not null default 0,
  rows             bigint not null default 0,
  already_imported bigint not null default 0,
  rejected_count   bigint not null default 0,
  -- The first rejected rows, with their lines and reasons.
  rejected         jsonb not null default '[]',
  -- The answer of an import that has finished.
  result           jsonb,
  started_at       timestamptz not null default now(),
  changed_at       timestamptz not null default now()
);
create index imports_by_age on imports (changed_at);

-- The rows of imports with a key, such as an order number. `row_key` and `content` are hashes. If the order was deleted, its row can be
-- imported again. There is no foreign key, because it would prevent a TRUNCATE of orders.
create table imported_rows (
  row_key  uuid primary key,
  content  uuid not null,
  order_id bigint not null
);
