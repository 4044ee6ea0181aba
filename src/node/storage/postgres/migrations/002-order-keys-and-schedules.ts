import type { Migration } from './migration.ts'

/** Format 2, which release 0.2.0 wrote: order keys, pausing, rates, progress and schedules. */
export const orderKeysAndSchedules: Migration = {
  number: 2,
  name: 'order keys and schedules',
  locks: { message: 'ACCESS EXCLUSIVE', queue: 'ACCESS EXCLUSIVE' },
  presentIf: 'EXISTS (SELECT FROM mpreg.format WHERE format >= 2)',
  sql: `
ALTER TABLE mpreg.queue
  ADD COLUMN id uuid NOT NULL DEFAULT gen_random_uuid(), -- Unique across databases.
  ADD COLUMN paused boolean NOT NULL DEFAULT false,
  ADD COLUMN shares jsonb NOT NULL DEFAULT '{}',
  ADD COLUMN paced timestamptz NOT NULL DEFAULT '-infinity'; -- When the rate allows a delivery.

ALTER TABLE mpreg.message
  ADD COLUMN key text COLLATE "C",
  ADD COLUMN progress text,
  ADD COLUMN reporter text,
  ADD COLUMN reported timestamptz;

-- Only one message of an order key can have been delivered without being finished.
CREATE UNIQUE INDEX message_turn ON mpreg.message (queue, key)
  WHERE key IS NOT NULL AND attempt > 0 AND died IS NULL;
CREATE INDEX message_keyed ON mpreg.message (queue, key, rank DESC, id)
  WHERE key IS NOT NULL AND due IS NULL AND died IS NULL;

DROP INDEX mpreg.message_timed, mpreg.message_due, mpreg.message_owner;
CREATE INDEX message_timed ON mpreg.message (queue, due) WHERE due IS NOT NULL;
-- This index finds the messages that a dead node had pushed to its subscribers.
CREATE INDEX message_pushed ON mpreg.message (owner)
  WHERE owner IS NOT NULL AND consumers = '{}';

-- These rows count the deliveries to each consumer, by period.
CREATE TABLE mpreg.served (
  queue    integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE,
  node     text NOT NULL,
  consumer text NOT NULL,
  since    timestamptz NOT NULL,
  taken    bigint NOT NULL,
  PRIMARY KEY (queue, node, consumer, since)
);

CREATE TABLE mpreg.schedule (
  queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE,
  name  text NOT NULL,
  due   bigint NOT NULL,
  body  text NOT NULL,
  PRIMARY KEY (queue, name)
);

UPDATE mpreg.format SET format = 2;
`,
}
