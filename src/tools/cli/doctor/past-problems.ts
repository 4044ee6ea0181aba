/** The problems that ended within the time that `mpreg doctor --since` looks back. */
import type { Problem } from '../../../core/wire/index.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt, numberAt } from '../output/json-value.ts'

/** Returns the latest first. The node's own clock decides how long ago a problem ended. */
export async function pastProblems(client: MonitorClient, seconds: number): Promise<Problem[]> {
  const body = await bodyIfAny(client, '/mgmt/v1/problems?state=over&limit=1000')
  const since = (numberAt(body, 'observed_at') ?? 0) - seconds
  return (listAt(body, 'problems') as readonly Problem[]).filter(
    ({ severity, until, worst_severity: worst = severity }) =>
      worst !== 'info' && (until ?? 0) >= since,
  )
}
