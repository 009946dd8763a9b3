create table receipts (request text primary key, response jsonb);
create table stock (sku text primary key, level bigint not null default 0);
create table policies (id text primary key, holder text not null, premium bigint not null);
create table documents (policy text, document text, text text not null, primary key (policy, document));
create table claims (claim text primary key, policy text, amount bigint, status text default 'submitted', confirmations jsonb default '{}');
create table trades (correlation_id text primary key, status text not null, details jsonb not null);
create table positions (counterparty text primary key, position bigint not null default 0);
create table ledger (line bigserial primary key, correlation_id text, counterparty text, volume bigint, position bigint);
