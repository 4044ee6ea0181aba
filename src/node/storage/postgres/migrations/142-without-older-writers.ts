import type { Migration } from './migration.ts'

/**
 * Drops the triggers and signatures that served writers before release 0.8.0, and fills the columns
 * that those writers left null. It reads all messages and suspended jobs while it has their locks,
 * but rewrites only the rows of those writers.
 *
 * `facts_in_headers` and `message_option` stay, because the statements of release 0.8.0 name them.
 */
export const withoutOlderWriters: Migration = {
  number: 142,
  name: 'without older writers',
  locks: { message: 'ACCESS EXCLUSIVE', job: 'ACCESS EXCLUSIVE', job_part: 'ACCESS EXCLUSIVE' },
  sql: String.raw`
DROP TRIGGER IF EXISTS message_filled ON mpreg.message;
DROP TRIGGER IF EXISTS job_added ON mpreg.message;
DROP TRIGGER IF EXISTS job_delivery_changed ON mpreg.message;
DROP TRIGGER IF EXISTS job_died ON mpreg.message;
DROP TRIGGER IF EXISTS job_redriven ON mpreg.message;
DROP TRIGGER IF EXISTS job_deleted ON mpreg.message;
DROP TRIGGER IF EXISTS older_fetch ON mpreg.message;
DROP TRIGGER IF EXISTS older_failure_hook ON mpreg.job;
DROP TRIGGER IF EXISTS older_fork ON mpreg.job;
DROP TRIGGER IF EXISTS older_outcome ON mpreg.job_part;

DROP FUNCTION IF EXISTS
  mpreg.message_filled(),
  mpreg.job_messages_added(),
  mpreg.job_delivery_changed(),
  mpreg.job_message_changed(),
  mpreg.job_redriven(),
  mpreg.job_messages_deleted(),
  mpreg.older_fetch(),
  mpreg.older_failure_hook(),
  mpreg.older_fork(),
  mpreg.older_outcome(),
  mpreg.older_job_blocked(mpreg.job),
  mpreg.job_trace(text),
  mpreg.tags_in(text),
  mpreg.take_of_key(integer, text, text, text[], float8, text, float8, integer),
  mpreg.signal_job(integer, text, text, text, text, integer),
  mpreg.deliver_signals(integer, integer),
  mpreg.take_overdue(integer, integer),
  mpreg.suspend_job(integer, text, text, integer, integer, float8),
  mpreg.suspend_job_for(integer, text, text, integer, integer, float8, jsonb),
  mpreg.restart_job(integer, text, text, integer, text, integer[]);

-- The text is unescaped by hand, because the server refuses to parse some JSON strings, and one such
-- message would fail the whole migration.
CREATE OR REPLACE FUNCTION mpreg.facts_in_headers(job_id text, body text) RETURNS jsonb
  LANGUAGE plpgsql STABLE AS $$
DECLARE
  head text := split_part(body, chr(10), 1);
  waiter text := substring(split_part(head, '"x-mpreg-job-waiter":"', 2) FROM $re$^(?:[^"\\]|\\.)*$re$);
  replaces text := left(split_part(split_part(head, '"x-mpreg-run-replaces":"', 2), '"', 1), 2300);
BEGIN
  RETURN jsonb_strip_nulls(jsonb_build_object(
    'trace', nullif(left(split_part(split_part(head, '"traceparent":"', 2), '-', 2), 32), ''),
    'parent', nullif(regexp_replace(waiter, $re$\\(.)$re$, $re$\1$re$, 'g'), ''),
    'rivals', nullif(replaces, '') || ' ' || coalesce(substring(job_id FROM '^mpreg-user/([^/]+)/'), ''),
    'timeoutMs', substring(split_part(head, '"x-mpreg-run-timeout":"', 2) FROM '^([0-9]{1,13})"')::bigint,
    'scheduledMs', substring(split_part(head, '"x-mpreg-scheduled":"', 2) FROM '^([0-9]{1,15})"')::bigint,
    'timeOffset', length(substring(head FROM $re$^\[ (?:"(?:[^"\\]|\\.)*",){3}$re$)),
    'isNested', nullif(strpos(head, '"x-mpreg-run-nested":"') > 0, false)));
END $$;

-- It returns null for a message that has the default options of its queue.
CREATE OR REPLACE FUNCTION mpreg.message_option(body text, name text) RETURNS bigint
  LANGUAGE sql IMMUTABLE AS $$
  SELECT substring(split_part(body, chr(10), 1) FROM '[{,]"' || name || '":(-?[0-9]{1,18})')::bigint
$$;

UPDATE mpreg.message
SET is_job = coalesce(is_job, starts_with(body, '[ ')),
    job_facts = coalesce(job_facts,
      CASE WHEN coalesce(is_job, starts_with(body, '[ ')) THEN mpreg.facts_in_headers(name, body) END),
    reason_code = coalesce(reason_code, CASE reason
      WHEN 'No subscribers' THEN 'unwanted'
      WHEN 'All deliveries failed' THEN 'undeliverable'
      WHEN 'Max retries exceeded' THEN 'exhausted'
      WHEN 'Rejected by consumer' THEN 'rejected' END),
    priority = coalesce(priority, mpreg.message_option(body, 'priority')),
    max_retries = coalesce(max_retries, mpreg.message_option(body, 'max_retries')),
    delay_seconds = coalesce(delay_seconds, substring(
      split_part(left(body, 2000), chr(10), 1) FROM '"delay_seconds":([0-9]{1,10}(?:[.][0-9]+)?)')::float8, 0)
WHERE num_nulls(is_job, priority, max_retries, delay_seconds) > 0
  OR is_job AND job_facts IS NULL
  OR died IS NOT NULL AND reason_code IS NULL;

-- A writer that relies on the triggers would add a job's message without the job. Now its insert fails.
ALTER TABLE mpreg.message ALTER is_job SET NOT NULL;

-- The envelope of a suspended job has the columns of its next message.
UPDATE mpreg.job
SET envelope = envelope || jsonb_build_object(
  'job_facts', coalesce(nullif(envelope->'job_facts', 'null'), mpreg.facts_in_headers(name, message)),
  'priority', coalesce((envelope->>'priority')::bigint, mpreg.message_option(message, 'priority')),
  'max_retries', coalesce((envelope->>'max_retries')::bigint, mpreg.message_option(message, 'max_retries')))
WHERE state = 'suspended'
  AND num_nulls(envelope->>'job_facts', envelope->>'priority', envelope->>'max_retries') > 0;

UPDATE mpreg.job SET envelope = jsonb_set(envelope, '{wait,isForJob}', 'true')
WHERE state = 'suspended' AND envelope->'wait'->'isForJob' IS NULL
  AND envelope->'wait'->>'reason' ~ '^(job of queue|workflow) '''`,
}
