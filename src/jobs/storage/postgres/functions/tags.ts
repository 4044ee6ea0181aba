/** Finds messages by their tags, and keeps `mpreg.job_tag` in step with the tags of jobs. */
import { BY_LOOKUP } from './fragments.ts'

export const TAG_FUNCTIONS = `
-- Only a bitmap scan can read a GIN index, and the connections of nodes turn those scans off. Behind
-- OFFSET 0, the planner cannot choose an index of the whole queue instead.
CREATE OR REPLACE FUNCTION mpreg.tagged_messages(of_queue integer, wanted jsonb)
  RETURNS TABLE (id bigint, queue integer, name text, sent timestamptz, died timestamptz, is_job boolean)
  LANGUAGE sql STABLE SET enable_seqscan = off SET enable_bitmapscan = on SET jit = off AS $$
  SELECT * FROM (SELECT id, queue, name, sent, died, is_job FROM mpreg.message WHERE tags @> wanted OFFSET 0) m
  WHERE m.queue = of_queue
$$;

-- This follows begin_job, which takes no tags.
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
