-- Lets every user who may change orders do so, whatever the permissions for our tables and the search_path of the session are.
create or replace function count_orders() returns trigger language plpgsql security definer set search_path = '' as $$
declare
  n integer := case tg_op when 'DELETE' then -1 else 1 end;
begin
  if tg_op = 'UPDATE' then
    insert into public.product_changes (message_id, product, price, orders) select message_id, product, price, -1 from before;
    insert into ingestion.totals_changes (kind, source, state, amount)
    select 'order', system, 'stored', -sum(price) from before group by system;
  end if;
  insert into public.product_changes (message_id, product, price, orders) select message_id, product, price, n from changed;
  insert into ingestion.totals_changes (kind, source, state, amount)
  select 'order', system, 'stored', n * sum(price) from changed group by system;
  if n = -1 then
    -- Its source may publish it again.
    delete from ingestion.messages m using changed c where m.message_id = c.message_id and m.state = 'stored';
  end if;
  return null;
end
$$;
