-- Which releases may open this database, see runtime/format.ts. A later migration that older releases cannot work with raises
-- opens_from in the same file.
create table store_format (
  single     boolean primary key default true check (single),
  format     integer not null,
  opens_from integer not null,
  release    text not null
);
insert into store_format (format, opens_from, release) values (2, 1, '1.0.0');
