create table orders (
  message_id     uuid primary key,
  system         text not null check (length(system) between 1 and 63),
  source_id      bigint not null,
  product        text not null check (product <> ''),
  price          numeric(14, 2) not null check (price > 0),
  security_check boolean not null,
  created_at     timestamptz not null
);
create index orders_by_time on orders (created_at, message_id);
create index orders_by_source_id on orders (source_id);

-- Names may have 10,000 characters, so a hash is their key.
create function product_key(product text) returns uuid language sql immutable parallel safe
  return encode(substring(sha256(convert_to(product, 'UTF8')) from 1 for 16), 'hex')::uuid;
create table products (
  key     uuid primary key,
  product text not null
);
create index products_by_name on products (lower(left(product, 256)) text_pattern_ops);
create index products_by_words on products using gin (array_to_tsvector(words_of(product)));
create table product_sales (
  key            uuid primary key,
  orders         bigint not null,
  revenue        numeric not null,
  last_price     numeric not null,
  last_stored_at timestamptz not null,
  -- The last ten.
  last_orders    uuid[] not null
) with (fillfactor = 70);
create index product_sales_by_orders on product_sales (orders, key);
-- Orders that are not counted there yet; deleted ones count -1.
create table product_changes (
  message_id uuid not null,
  product    text not null,
  price      numeric not null,
  orders     integer not null,
  at         timestamptz not null default now()
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

create function count_orders() returns trigger language plpgsql as $$
declare
  n integer := case tg_op when 'DELETE' then -1 else 1 end;
begin
  if tg_op = 'UPDATE' then
    insert into product_changes (message_id, product, price, orders) select message_id, product, price, -1 from before;
    insert into totals_changes (kind, source, state, amount)
    select 'order', system, 'stored', -sum(price) from before group by system;
  end if;
  insert into product_changes (message_id, product, price, orders) select message_id, product, price, n from changed;
  insert into totals_changes (kind, source, state, amount)
  select 'order', system, 'stored', n * sum(price) from changed group by system;
  if n = -1 then
    -- Its source may publish it again.
    delete from messages m using changed c where m.message_id = c.message_id and m.state = 'stored';
  end if;
  return null;
end
$$;
create trigger count_stored after insert on orders
  referencing new table as changed for each statement execute function count_orders();
create trigger count_corrected after update on orders
  referencing old table as before new table as changed for each statement execute function count_orders();
create trigger count_deleted after delete on orders
  referencing old table as changed for each statement execute function count_orders();
create trigger no_truncate before truncate on orders for each statement execute function refuse_truncate();
