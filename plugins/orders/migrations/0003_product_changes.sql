-- Under a publication for all tables, PostgreSQL refuses to delete rows that it cannot identify.
alter table public.product_changes replica identity full;
