CREATE TABLE shows (id serial PRIMARY KEY, free integer NOT NULL);
