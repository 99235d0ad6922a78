-- Records when all consumers of another program's queue were replaced. `queue` is written like `messages.died_in`. `connections` has
-- hashes of the new consumers' connections, by which two of our processes recognize that they have seen the same deploy.
create table ingestion.deploys (
  queue text not null,
  at timestamptz not null,
  connections text[] not null,
  primary key (queue, at)
);
