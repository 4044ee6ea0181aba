/**
 * Releases up to 0.6.0 would take a ciphertext for a value. These triggers keep them away from
 * encrypted work, so that a node with the key does it. They read a message's text, because an older
 * node that copies a message keeps its headers, but no column that it does not know.
 */
import { CIPHERTEXT_START } from '../../../../core/wire/index.ts'
import { ENCRYPTED_HEADER } from '../../../wire/index.ts'
import { IS_OLDER_WRITER } from '../life-cycle.ts'

/** The token of a fetch begins with this if its node recognises encrypted messages. */
export const KNOWS_ENCRYPTION = '+'

export const isEncrypted = (body: string): string =>
  `strpos(split_part(${body}, chr(10), 1), '"${ENCRYPTED_HEADER}":"') > 0`

export const REFUSE_OLDER_WRITER = `RAISE check_violation USING MESSAGE =
      'this work is encrypted, and is left to a process of MPREG 0.7.0 or later that has its key'`

export const ENCRYPTED_WORK_FUNCTIONS = `
-- It raises no error, because the fetch may also carry acknowledgements and new messages. A fetch of
-- release 0.5.0 leaves the token as it was.
CREATE OR REPLACE FUNCTION mpreg.older_fetch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${isEncrypted('OLD.body')} THEN
    RETURN NULL;
  END IF;
  RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS older_fetch ON mpreg.message;
CREATE TRIGGER older_fetch BEFORE UPDATE OF attempt ON mpreg.message FOR EACH ROW
  WHEN (NEW.attempt > OLD.attempt
    AND starts_with(nullif(NEW.token, OLD.token), '${KNOWS_ENCRYPTION}') IS NOT TRUE)
  EXECUTE FUNCTION mpreg.older_fetch();

CREATE OR REPLACE FUNCTION mpreg.older_failure_hook() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${IS_OLDER_WRITER} AND ${isEncrypted('NEW.message')} THEN
    ${REFUSE_OLDER_WRITER};
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS older_failure_hook ON mpreg.job;
CREATE TRIGGER older_failure_hook AFTER UPDATE OF failure_due ON mpreg.job FOR EACH ROW
  WHEN (NEW.failure_due > now()) EXECUTE FUNCTION mpreg.older_failure_hook();

-- The outcome of a dependency must be encrypted again for the job that has waited for it.
CREATE OR REPLACE FUNCTION mpreg.older_outcome() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${IS_OLDER_WRITER} AND NEW.name ~ '^input/(dependency/|inherited-error)'
    AND strpos(NEW.value, '${CIPHERTEXT_START}') > 0
  THEN
    ${REFUSE_OLDER_WRITER};
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS older_outcome ON mpreg.job_part;
CREATE TRIGGER older_outcome AFTER INSERT ON mpreg.job_part FOR EACH ROW
  WHEN (starts_with(NEW.name, 'input/')) EXECUTE FUNCTION mpreg.older_outcome();
`
