import type { Migration } from './migration.ts'

export const replicas: Migration = {
  number: 10,
  name: 'replicas',
  sql: `
-- One row for each run of a node that has database_url. Its heartbeat is in mpreg.owner.
CREATE TABLE mpreg.replica (
  id            text PRIMARY KEY,
  owner         text NOT NULL,
  cluster       text NOT NULL,
  name          text NOT NULL,
  -- The node id, followed by its advertised URLs. It is empty until the node listens.
  urls          text[] NOT NULL,
  -- Ed25519, in base64url. The private key never leaves the process.
  public_key    text NOT NULL,
  is_measured   boolean NOT NULL,
  started       timestamptz NOT NULL DEFAULT now(),
  -- When another node found this one dead, and gave its jobs to others.
  ended         timestamptz
);
`,
}
