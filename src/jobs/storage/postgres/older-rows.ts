/**
 * SQL that reads the columns which releases up to 0.6.0 do not write. Their rows have the same
 * facts only inside a text, so these expressions search that text if the column is null. No
 * migration fills the columns, because it would lock the table for a time that grows with its size.
 */
import { JOB_WAIT_PATTERN } from '../../../core/wire/index.ts'
import { type DeadLetterReason, ENCRYPTED_HEADER, ENCRYPTED_JSON } from '../../wire/index.ts'

/** The values of the column `reason_code`, by the words in `reason`. */
export const REASON_CODES: Readonly<Record<string, string>> = {
  'No subscribers': 'unwanted',
  'All deliveries failed': 'undeliverable',
  'Max retries exceeded': 'exhausted',
  'Rejected by consumer': 'rejected',
} satisfies Record<DeadLetterReason, string>

export const codeOfReason = (reason: string): string =>
  `('${JSON.stringify(REASON_CODES)}'::jsonb ->> ${reason})`

export const reasonCodeOf = (message: string): string =>
  `coalesce(${message}.reason_code, ${codeOfReason(`${message}.reason`)})`

export const isJob = (message: string): string =>
  `coalesce(${message}.is_job, starts_with(${message}.body, '[ '))`

export const factsOf = (message: string): string =>
  `coalesce(${message}.job_facts, mpreg.facts_in_headers(${message}.name, ${message}.body))`

/**
 * See `PostgresJobFacts.timeOffset`. Release 0.6.0 omits it, and so does a head that is not ASCII.
 */
export const timeOffsetOf = (message: string): string =>
  `coalesce(${message}.job_facts->'timeOffset',
    mpreg.facts_in_headers(${message}.name, ${message}.body)->'timeOffset')::integer`

/** The value is null for an older row that has the default options of its queue. */
export const optionOf = (message: string, name: 'priority' | 'max_retries'): string =>
  `coalesce(${message}.${name}, mpreg.message_option(${message}.body, '${name}'))`

export const DELAY_SECONDS = `coalesce(delay_seconds, substring(
        split_part(left(body, 2000), chr(10), 1)
        FROM '"delay_seconds":([0-9]{1,10}(?:[.][0-9]+)?)')::float8, 0)`

/** Whether a suspended job waits for another job. */
export const IS_WAIT_FOR_JOB = `coalesce((envelope->'wait'->'isForJob')::boolean,
        envelope->'wait'->>'reason' ~ '${JOB_WAIT_PATTERN.replaceAll("'", "''")}')`

/** The token of a fetch begins with this if its node recognises encrypted messages. */
export const KNOWS_ENCRYPTION = '='

/** An older node that copies a message keeps its headers, but no column that it does not know. */
export const isEncrypted = (body: string): string =>
  `strpos(split_part(${body}, chr(10), 1), '"${ENCRYPTED_HEADER}":"') > 0`

/**
 * Release 0.6.0 would return a ciphertext as a job's result, and no trigger can refuse a read. But
 * it parses the column `after` of every job that it reads, which a completed job no longer needs.
 * With this text there, its request fails with an error that quotes the text. The result itself
 * must stay JSON, because that release would otherwise crash.
 */
const RESULT_MARK = "'encrypted result'"

export const markOfResult = (result: string): string =>
  `CASE WHEN starts_with(${result}, '${ENCRYPTED_JSON}') THEN ${RESULT_MARK} END`

/** The column `after` of a job that may have completed. */
export const afterOf = (job: string): string => `nullif(${job}.after, ${RESULT_MARK})`

export const REFUSE_OLDER_WRITER = `RAISE check_violation USING MESSAGE =
      'this work is encrypted, and is left to a process of MPREG 0.7.0 or later that has its key'`
