import { loggedMessage } from '../../base/index.ts'
import type { ContractChecks } from './checks.ts'

/**
 * Strips the payload of a schedule. One that does not fit is only logged, because the consumer
 * may have another version of the contract.
 */
export async function stripScheduled(
  checks: ContractChecks,
  queue: string,
  schedule: string,
  payload: unknown,
): Promise<unknown> {
  try {
    await checks.sending(queue, payload ?? null, () => {})
  } catch (error) {
    checks.log.warn(
      `schedule '${schedule}' does not fit the contract, so a worker with this contract will fail at each tick. Correct the schedule: ${loggedMessage(checks.log, error)}`,
    )
  }
  return checks.stripMessage(queue, payload)
}
