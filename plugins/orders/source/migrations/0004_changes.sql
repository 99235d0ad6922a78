-- Rows are published from the list of changes in schema ingestion, and no longer in the order of the transactions that inserted them.
drop trigger orders_stamp_xid on orders;
drop trigger orders_removed on orders;
drop trigger orders_truncated on orders;
drop function stamp_order_xid(), note_removed_orders(), note_truncated_orders();
alter table orders drop column xid;
drop table publish_position, removed_orders;
alter table source_identity drop column system_identifier;

-- Older releases would not find the position.
update store_format set format = 4, opens_from = 4, release = '1.2.0';
