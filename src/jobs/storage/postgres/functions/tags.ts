/** Keeps `mpreg.job_tag` in step with the tags of jobs, whichever release writes them. */
import { BY_LOOKUP } from './fragments.ts'

export const TAG_FUNCTIONS = `
-- This follows begin_job, whose parameters must stay those of release 0.6.0.
CREATE OR REPLACE FUNCTION mpreg.tag_job(of_queue integer, job_id text, job_tags jsonb) RETURNS boolean
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  UPDATE mpreg.job SET tags = job_tags WHERE queue = of_queue AND name = job_id;
  RETURN FOUND;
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
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_tags_added ON mpreg.job;
CREATE TRIGGER job_tags_added AFTER INSERT ON mpreg.job FOR EACH ROW
  WHEN (NEW.tags IS NOT NULL)
  EXECUTE FUNCTION mpreg.job_tags_changed();

DROP TRIGGER IF EXISTS job_tags_changed ON mpreg.job;
CREATE TRIGGER job_tags_changed AFTER UPDATE OF tags, submitted ON mpreg.job FOR EACH ROW
  WHEN (coalesce(OLD.tags, NEW.tags) IS NOT NULL)
  EXECUTE FUNCTION mpreg.job_tags_changed();

DROP TRIGGER IF EXISTS job_tags_deleted ON mpreg.job;
CREATE TRIGGER job_tags_deleted AFTER DELETE ON mpreg.job FOR EACH ROW
  WHEN (OLD.tags IS NOT NULL) EXECUTE FUNCTION mpreg.job_tags_changed();
`
