/**
 * A replica may not have read `require_encryption` yet, so the database refuses unencrypted work.
 * Jobs that exist already can still be released and resumed.
 */
import {
  CANCEL_SIGNAL,
  ENCRYPTED_JSON,
  JOB_RELAY_PREFIX,
  LENDERS_SIGNAL,
} from '../../../wire/index.ts'
import { isEncrypted } from '../encrypted-rows.ts'

/** A condition that always holds. A statement with it is spared the cost of the trigger below. */
export const CHECKS_ENCRYPTION =
  "(SELECT set_config('mpreg.checks_encryption', 'on', true)) IS NOT NULL"

const HAS_OPTION = `strpos(config, '"require_encryption":true') > 0`

/**
 * Like {@link CHECKS_ENCRYPTION}, for new work. It looks once for the whole statement whether one
 * of the queues in this array requires encryption, and leaves the trigger on in that case.
 */
export const checksEncryptionOf = (queues: string): string => `(
    SELECT set_config('mpreg.checks_encryption', CASE WHEN EXISTS (
      SELECT FROM mpreg.queue WHERE number = ANY (${queues}) AND ${HAS_OPTION})
    THEN 'off' ELSE 'on' END, true)) IS NOT NULL`

const isRequired = (queue: string): string =>
  `(SELECT ${HAS_OPTION} FROM mpreg.queue WHERE number = ${queue})`

const refuseIf = (queue: string, isPlain: string): string => `IF ${isPlain} THEN
    IF ${isRequired(queue)} THEN
      PERFORM mpreg.refuse_plain(${queue});
    END IF;
  END IF`

/** The name and the value are JSON texts. A cancellation must work without a key. */
export const checkSignal = (queue: string, name: string, value: string): string =>
  refuseIf(
    queue,
    `NOT starts_with(${value}, '${ENCRYPTED_JSON}') AND ${name} NOT IN ('"${CANCEL_SIGNAL}"', '"${LENDERS_SIGNAL}"')`,
  )

/**
 * It checks the row `NEW`. A relay may belong to older work, and so may the kept run that
 * `begin_job_and_keep` names.
 */
export const CHECK_BLOCKED_JOB: string = refuseIf(
  'NEW.queue',
  `NEW.state = 'blocked' AND NOT starts_with(NEW.name, '${JOB_RELAY_PREFIX}')
    AND NEW.name IS DISTINCT FROM current_setting('mpreg.kept_id', true)
    AND NOT ${isEncrypted('NEW.message')}`,
)

export const REQUIRED_ENCRYPTION_FUNCTIONS = `
CREATE OR REPLACE FUNCTION mpreg.refuse_plain(of_queue integer) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  RAISE check_violation USING MESSAGE = format(
    'queue %s requires encryption; give this process the option encryption',
    (SELECT name FROM mpreg.queue WHERE number = of_queue));
END $$;

CREATE OR REPLACE FUNCTION mpreg.check_encrypted() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  IF ${isRequired('NEW.queue')} AND NOT ${isEncrypted('NEW.body')} AND (TG_TABLE_NAME = 'schedule'
    OR NOT EXISTS (SELECT FROM mpreg.job WHERE queue = NEW.queue AND name = NEW.name))
  THEN
    PERFORM mpreg.refuse_plain(NEW.queue);
  END IF;
  RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS message_encrypted ON mpreg.message;
CREATE TRIGGER message_encrypted BEFORE INSERT ON mpreg.message FOR EACH ROW
  WHEN (current_setting('mpreg.checks_encryption', true) IS DISTINCT FROM 'on')
  EXECUTE FUNCTION mpreg.check_encrypted();

DROP TRIGGER IF EXISTS schedule_encrypted ON mpreg.schedule;
CREATE TRIGGER schedule_encrypted BEFORE INSERT ON mpreg.schedule FOR EACH ROW
  EXECUTE FUNCTION mpreg.check_encrypted();
`
