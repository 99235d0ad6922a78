create table contacts (
  message_id uuid primary key,
  email      text not null check (email like '%@%')
);
