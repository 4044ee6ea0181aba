/** Keeps `mpreg.job_tag` in step with the tags of jobs, whichever release writes them. */
import { TAGS_HEADER } from '../../../wire/index.ts'
import { BY_LOOKUP } from './fragments.ts'

const MEMBER = `"${TAGS_HEADER}":`

/** The tags in a JSON text with the options of a message. Most texts need no call for that. */
export const tagsInText = (text: string): string =>
  `CASE WHEN strpos(${text}, '${MEMBER}') > 0 THEN mpreg.tags_in(${text}) END`

export const TAG_FUNCTIONS = String.raw`
-- Release 0.6.0 does not check the header, so it may contain anything. The limit on its size keeps
-- each tag within what an index can hold.
CREATE OR REPLACE FUNCTION mpreg.tags_in(options text) RETURNS jsonb LANGUAGE plpgsql STABLE AS $$
DECLARE
  tags jsonb;
BEGIN
  tags := (substring(options FROM $re$[{,]${MEMBER}("(?:[^"\\]|\\.)*")$re$)::jsonb #>> '{}')::jsonb;
  RETURN (
    SELECT tags FROM jsonb_each(tags)
    HAVING bool_and(jsonb_typeof(value) = 'string' AND octet_length(key || value::text) < 1000));
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION mpreg.job_tags_changed() RETURNS trigger LANGUAGE plpgsql
  ${BY_LOOKUP} AS $$
DECLARE
  one text;
BEGIN
  IF (OLD.tags, OLD.submitted) IS DISTINCT FROM (NEW.tags, NEW.submitted) THEN
    FOR one IN SELECT key || '=' || value FROM jsonb_each_text(OLD.tags) LOOP
      DELETE FROM mpreg.job_tag
      WHERE queue = OLD.queue AND term = one AND submitted = OLD.submitted AND job = OLD.name;
    END LOOP;
    INSERT INTO mpreg.job_tag (queue, term, submitted, job)
    SELECT NEW.queue, key || '=' || value, NEW.submitted, NEW.name FROM jsonb_each_text(NEW.tags)
    ON CONFLICT DO NOTHING;
  END IF;
  -- A job that begins as a blocked one has no message whose column it could copy.
  IF NEW.state = 'blocked' AND OLD.state IS DISTINCT FROM 'blocked' THEN
    UPDATE mpreg.job SET tags = mpreg.tags_in(NEW.message) WHERE queue = NEW.queue AND name = NEW.name;
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_tags_added ON mpreg.job;
CREATE TRIGGER job_tags_added AFTER INSERT ON mpreg.job FOR EACH ROW
  WHEN (NEW.tags IS NOT NULL OR strpos(NEW.message, '${MEMBER}') > 0)
  EXECUTE FUNCTION mpreg.job_tags_changed();

DROP TRIGGER IF EXISTS job_tags_changed ON mpreg.job;
CREATE TRIGGER job_tags_changed AFTER UPDATE OF tags, submitted ON mpreg.job FOR EACH ROW
  WHEN (coalesce(OLD.tags, NEW.tags) IS NOT NULL OR strpos(NEW.message, '${MEMBER}') > 0)
  EXECUTE FUNCTION mpreg.job_tags_changed();

DROP TRIGGER IF EXISTS job_tags_deleted ON mpreg.job;
CREATE TRIGGER job_tags_deleted AFTER DELETE ON mpreg.job FOR EACH ROW
  WHEN (OLD.tags IS NOT NULL) EXECUTE FUNCTION mpreg.job_tags_changed();
`
