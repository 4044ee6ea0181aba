import type { Migration } from './migration.ts'

/** Pairs whose key is too long for an index. The index holds a hash of the key instead. */
export const longKeys: Migration = {
  number: 3,
  name: 'long keys',
  presentIf: "to_regclass('mpreg.long_pair') IS NOT NULL",
  sql: `
CREATE TABLE mpreg.long_pair (
  namespace text COLLATE "C" NOT NULL,
  hash      text NOT NULL,
  key       text COLLATE "C" NOT NULL,
  value     text NOT NULL,
  expires   bigint,
  PRIMARY KEY (namespace, hash)
);
`,
}
