set local lock_timeout = '500ms';
lock table ingestion.operations;

-- Counts the letters that an operation has stored, and that a later one has sent again. The totals list them under the later one.
alter table ingestion.operations add column sent_again integer not null default 0;

update ingestion.operations o set sent_again = earlier.letters
  from (select before.operation, count(*) as letters
          from ingestion.operations later join ingestion.acts a on a.operation = later.id
         cross join lateral (select operation from ingestion.acts where message_id = a.message_id and cycle < a.cycle
                              order by at desc limit 1) before
         where later.again group by 1) earlier
 where o.id = earlier.operation;
