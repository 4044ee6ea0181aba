import type { Migration } from './migration.ts'

const CONSTRAINTS = Object.entries({
  job_state_is_known: `state IN (
    'blocked', 'queued', 'suspended', 'completed', 'failed', 'cancelled', 'expired', 'removed')`,
  job_ended_has_time: "(ended IS NULL) = (state IN ('blocked', 'queued', 'suspended'))",
  job_wait_is_stored: `CASE state
    WHEN 'blocked' THEN message IS NOT NULL AND after IS NOT NULL
    WHEN 'suspended' THEN message IS NOT NULL AND envelope IS NOT NULL END`,
  job_parent_is_named: "parent <> ''",
  job_slot_is_whole: `slot_stage IS NULL OR slot_key IS NOT NULL AND CASE slot_stage
    WHEN 'delayed' THEN slot_due IS NOT NULL
    WHEN 'waiting' THEN slot_order IS NOT NULL
    ELSE slot_stage IN ('begun', 'cancelling') AND (slot_depth = 0 OR slot_id IS NOT NULL) END`,
}).map(
  ([name, condition]) => `
  DROP CONSTRAINT IF EXISTS ${name},
  ADD CONSTRAINT ${name} CHECK (${condition}) NOT VALID`,
)

/**
 * Gives each delivery a token, puts the facts of a job into columns, and lets runs lend their
 * slots. The constraints hold for what earlier releases write too. They are not checked for the
 * existing rows, because that would keep the table locked for a time that grows with its size.
 */
export const jobLifeCycle: Migration = {
  number: 110,
  name: 'job life cycle',
  locks: { message: 'ACCESS EXCLUSIVE', job: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.message
  ADD COLUMN IF NOT EXISTS token     text,        -- It identifies the latest delivery, and never repeats.
  ADD COLUMN IF NOT EXISTS job_facts jsonb,       -- The values for the columns of its job.
  ADD COLUMN IF NOT EXISTS postponed timestamptz; -- When its job was first told to wait.

ALTER TABLE mpreg.job
  ADD COLUMN IF NOT EXISTS parent     text,                           -- The job that will wait for it.
  ADD COLUMN IF NOT EXISTS is_closed  boolean NOT NULL DEFAULT false, -- It is about to complete.
  ADD COLUMN IF NOT EXISTS slot_id    text COLLATE "C",               -- Null stands for its name.
  ADD COLUMN IF NOT EXISTS slot_depth integer NOT NULL DEFAULT 0,     -- How often that slot was lent.${CONSTRAINTS};

-- An open run waits for a held one through a relay, and offers its slot to that run.
CREATE TABLE IF NOT EXISTS mpreg.slot_loan (
  queue    integer NOT NULL,
  borrower text COLLATE "C" NOT NULL,
  relay    text COLLATE "C" NOT NULL,
  lender   text COLLATE "C" NOT NULL CHECK (lender <> borrower),
  is_firm  boolean NOT NULL, -- The lender cannot go on without the borrower.
  place    bigint NOT NULL,  -- The slot_order of the borrower.
  PRIMARY KEY (queue, borrower, relay, lender)
);
CREATE INDEX IF NOT EXISTS slot_loan_lender ON mpreg.slot_loan ((queue + 0), lender, place);

-- The keys of which a run may be able to begin. Rows are only added and deleted, so no writer waits.
CREATE TABLE IF NOT EXISTS mpreg.slot_change (
  queue  integer NOT NULL,
  id     bigint GENERATED ALWAYS AS IDENTITY,
  key    text COLLATE "C", -- Null stands for all keys.
  rivals text COLLATE "C",
  PRIMARY KEY (queue, id)
);
INSERT INTO mpreg.slot_change (queue)
SELECT number FROM mpreg.queue WHERE EXISTS (
  SELECT FROM mpreg.job
  WHERE queue * 1 = number AND slot_stage = 'waiting' AND slot_key IS NOT NULL
    AND CASE WHEN slot_stage IS NOT NULL THEN state IN ('queued', 'suspended') END)`,
}
