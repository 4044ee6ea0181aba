-- A database of format 1, with a message of each kind.
CREATE SCHEMA mpreg;
CREATE TABLE mpreg.format (format integer NOT NULL);
INSERT INTO mpreg.format VALUES (1);
CREATE TABLE mpreg.pair (
  namespace text COLLATE "C" NOT NULL, key text COLLATE "C" NOT NULL, value text NOT NULL, expires bigint,
  PRIMARY KEY (namespace, key)
);
-- Runs of nodes whose subscribers have messages. One that was not seen for a while is dead, and its messages are for others.
CREATE TABLE mpreg.owner (id text PRIMARY KEY, node text NOT NULL, seen timestamptz NOT NULL);
CREATE TABLE mpreg.queue (
  number serial PRIMARY KEY, cluster text NOT NULL, name text NOT NULL, config text NOT NULL, routes jsonb NOT NULL DEFAULT '{}', UNIQUE (cluster, name)
);
CREATE TABLE mpreg.message (
  id bigserial PRIMARY KEY, queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, name text COLLATE "C" NOT NULL, topic text NOT NULL,
  rank bigint NOT NULL, body text NOT NULL, sent timestamptz NOT NULL DEFAULT now(), deliveries_max integer NOT NULL,
  pulled_for float8 NOT NULL, pushed_for float8 NOT NULL, attempt integer NOT NULL DEFAULT 0, due timestamptz, consumers text[], owner text,
  died timestamptz, reason text, detail text, UNIQUE (queue, name)
);
CREATE INDEX message_waiting ON mpreg.message (queue, rank DESC, id) WHERE due IS NULL AND died IS NULL;
CREATE INDEX message_timed ON mpreg.message (queue) WHERE due IS NOT NULL;
CREATE INDEX message_due ON mpreg.message (due) WHERE due IS NOT NULL;
CREATE INDEX message_dead ON mpreg.message (queue, died, id) WHERE died IS NOT NULL;
CREATE INDEX message_owner ON mpreg.message (owner) WHERE owner IS NOT NULL;
CREATE TABLE mpreg.fingerprint (
  queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, text text NOT NULL, message text NOT NULL, ends timestamptz NOT NULL,
  PRIMARY KEY (queue, text)
);
CREATE INDEX fingerprint_end ON mpreg.fingerprint (ends);
CREATE TABLE mpreg.log (name text PRIMARY KEY, first bigint NOT NULL, next bigint NOT NULL, state text);
CREATE TABLE mpreg.entry (log text NOT NULL, position bigint NOT NULL, body text NOT NULL, PRIMARY KEY (log, position));
INSERT INTO mpreg.pair VALUES ('c/Ada/n', 'k', 'v', NULL);
INSERT INTO mpreg.queue (cluster, name, config, routes) VALUES ('c', 'jobs', '{}', '{"a.*": "at_least_once"}');
INSERT INTO mpreg.message (queue, name, topic, rank, body, deliveries_max, pulled_for, pushed_for, attempt, due, consumers, died, reason) VALUES
  (1, 'waiting', 't', 0, 'm', 4, 60, 60, 0, NULL, NULL, NULL, NULL),
  (1, 'delayed', 't', 0, 'l', 4, 60, 60, 0, now() + interval '1 hour', NULL, NULL, NULL),
  (1, 'taken', 't', 0, 't', 4, 60, 60, 1, now() + interval '1 hour', '{w}', NULL, NULL),
  (1, 'dead', 't', 0, 'd', 4, 60, 60, 4, NULL, '{w}', now(), 'why');
