import type { Migration } from './migration.ts'

/** Format 1: key-value pairs, logs, and queues with their messages. */
export const queues: Migration = {
  number: 1,
  name: 'queues',
  presentIf: 'EXISTS (SELECT FROM mpreg.format WHERE format >= 1)',
  sql: `
CREATE TABLE mpreg.pair (
  namespace text COLLATE "C" NOT NULL,
  key       text COLLATE "C" NOT NULL,
  value     text NOT NULL,
  expires   bigint,
  PRIMARY KEY (namespace, key)
);

-- Each run of a node has one row, which its heartbeat renews.
CREATE TABLE mpreg.owner (
  id   text PRIMARY KEY,
  node text NOT NULL,
  seen timestamptz NOT NULL
);

CREATE TABLE mpreg.queue (
  number  serial PRIMARY KEY,
  cluster text NOT NULL,
  name    text NOT NULL,
  config  text NOT NULL,
  routes  jsonb NOT NULL DEFAULT '{}',
  UNIQUE (cluster, name)
);

CREATE TABLE mpreg.message (
  id             bigserial PRIMARY KEY,
  queue          integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE,
  name           text COLLATE "C" NOT NULL, -- The message id that applications see.
  topic          text NOT NULL,
  rank           bigint NOT NULL,           -- Higher ranks are delivered first.
  body           text NOT NULL,
  sent           timestamptz NOT NULL DEFAULT now(),
  deliveries_max integer NOT NULL,
  pulled_for     float8 NOT NULL,           -- The visibility timeout for consumers, in seconds.
  pushed_for     float8 NOT NULL,           -- The same for subscribers.
  attempt        integer NOT NULL DEFAULT 0,
  due            timestamptz,               -- When the delay or the current delivery ends.
  consumers      text[],
  owner          text,                      -- The run of the node that delivered the message.
  died           timestamptz,
  reason         text,
  detail         text,
  UNIQUE (queue, name)
);
CREATE INDEX message_waiting ON mpreg.message (queue, rank DESC, id)
  WHERE due IS NULL AND died IS NULL;
CREATE INDEX message_timed ON mpreg.message (queue) WHERE due IS NOT NULL;
CREATE INDEX message_due ON mpreg.message (due) WHERE due IS NOT NULL;
CREATE INDEX message_dead ON mpreg.message (queue, died, id) WHERE died IS NOT NULL;
CREATE INDEX message_owner ON mpreg.message (owner) WHERE owner IS NOT NULL;

-- A fingerprint identifies a recent message, so that a duplicate of it can be recognised.
CREATE TABLE mpreg.fingerprint (
  queue   integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE,
  text    text NOT NULL,
  message text NOT NULL,
  ends    timestamptz NOT NULL,
  PRIMARY KEY (queue, text)
);
CREATE INDEX fingerprint_end ON mpreg.fingerprint (ends);

CREATE TABLE mpreg.log (
  name  text PRIMARY KEY,
  first bigint NOT NULL,
  next  bigint NOT NULL,
  state text
);

CREATE TABLE mpreg.entry (
  log      text NOT NULL,
  position bigint NOT NULL,
  body     text NOT NULL,
  PRIMARY KEY (log, position)
);

INSERT INTO mpreg.format VALUES (1);
`,
}
