/** The trigger that keeps a paused schedule from firing. */

export const SCHEDULE_FUNCTIONS: string = `
-- A node sends a tick only while the row has that due time. A paused schedule is due in the year 3000,
-- whatever a node writes, so that nodes which do not know the column send nothing either.
CREATE OR REPLACE FUNCTION mpreg.schedule_held() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  NEW.due := 32503680000000;
  RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS schedule_held ON mpreg.schedule;
CREATE TRIGGER schedule_held BEFORE UPDATE ON mpreg.schedule FOR EACH ROW
  WHEN (NEW.paused) EXECUTE FUNCTION mpreg.schedule_held();
`
