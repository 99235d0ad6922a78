-- Release 1.8.0 would ignore the IDs of an operation that also has a filter, and act on letters that its preview has not counted.
update ingestion.store_format set format = 11, opens_from = 11, release = '2.0.0';
