import type { Migration } from './migration.ts'

/**
 * Spells out `mpreg.is_delivered` in the condition of a trigger. The server prepares such a
 * condition anew for each statement, so every fetch had to parse the body of that function, even in
 * a queue without jobs.
 */
export const cheaperTriggerCondition: Migration = {
  number: 50,
  name: 'cheaper trigger condition',
  locks: { message: 'ACCESS EXCLUSIVE' },
  sql: `
DROP TRIGGER job_delivery_changed ON mpreg.message;
CREATE TRIGGER job_delivery_changed AFTER UPDATE OF due ON mpreg.message FOR EACH ROW
  WHEN (OLD.consumers IS NOT NULL AND OLD.died IS NULL AND starts_with(OLD.body, '[ ')
    AND NOT starts_with(coalesce(OLD.consumers[1], ''), '(operator) '))
  EXECUTE FUNCTION mpreg.job_delivery_changed()`,
}
