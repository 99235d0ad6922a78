-- True if the goods went back on sale because the purchase was discarded. It can then reserve them again after a redrive.
alter table public.reservations add column reclaimed boolean not null default false;

-- Puts the goods of discarded purchases back on sale.
create function public.reclaim_stock() returns void language plpgsql as $$
declare
  discarded uuid[];
begin
  select array_agg(distinct message_id) into discarded from ingestion.messages join reservations using (message_id)
   where kind = 'purchase' and died_at is not null and state = 'discarded' and not released;
  if discarded is null then
    return;
  end if;
  perform from catalogue order by id for update;
  -- A purchase may have been restored while we waited for the locks, so we read its state again.
  with given_back as (
    update reservations r set released = true, reclaimed = true from ingestion.messages m
     where m.message_id = any (discarded) and m.state = 'discarded' and r.message_id = m.message_id and not r.released
    returning product, quantity
  )
  update catalogue c set stock = c.stock + g.quantity
    from (select product, sum(quantity) as quantity from given_back group by product) g where c.id = g.product;
end
$$;

-- Reserves all reclaimed goods of a purchase again, or none. Returns false if too few are left.
create function public.renew_reservation(purchase uuid) returns boolean language plpgsql as $$
begin
  perform from catalogue c join reservations r on r.product = c.id where r.message_id = purchase order by c.id for update of c;
  -- An attempt that outlives its purchase must not take anything.
  if exists (select from purchases where message_id = purchase) then
    return false;
  end if;
  if exists (select from catalogue c join reservations r on r.product = c.id
              where r.message_id = purchase and r.reclaimed and c.stock < r.quantity) then
    return false;
  end if;
  with taken as (
    update reservations set released = false, reclaimed = false where message_id = purchase and reclaimed returning product, quantity
  )
  update catalogue c set stock = c.stock - t.quantity from taken t where c.id = t.product;
  return true;
end
$$;
