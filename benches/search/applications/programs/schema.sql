-- The shop.
create table orders (key text primary key, amount int not null, state text not null default 'new');
create table outbox (key text primary key);
create table stock (sold int not null);
insert into stock values (0);

-- The ledger.
create table accounts (id int primary key, balance int not null default 0);
create table transfers (id serial primary key, key text not null, source int, target int, amount int);
insert into accounts select generate_series(0, 10);
