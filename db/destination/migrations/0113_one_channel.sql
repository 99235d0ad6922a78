-- Releases 1.4.0 to 1.8.0 stored most types of problems under a second name of their channel, which ends in /2.
update ingestion.notifications set channel = split_part(channel, '/', 1)
 where channel like '%/2' and split_part(channel, '/', 1) in (select name from ingestion.notification_channels);

insert into ingestion.notified_troubles
select c.name, t.key, t.state from ingestion.notified_troubles t join ingestion.notification_channels c on t.channel = c.name || '/2'
    on conflict (channel, key) do update set state = excluded.state;

delete from ingestion.notification_channels where name like '%/2';

-- They also had another word for a problem.
update ingestion.notified_troubles set state = state - 'trouble' || jsonb_build_object('problem', state -> 'trouble');
