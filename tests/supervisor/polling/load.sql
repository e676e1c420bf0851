select count(clock_timestamp()) from generate_series(1, 500000);
create table stamps as select clock_timestamp() from generate_series(1, 500000);
set statement_timeout = '100ms';
explain analyze select count(*) from generate_series(1, 10000);
