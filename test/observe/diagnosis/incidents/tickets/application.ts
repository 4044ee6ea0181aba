/** A box office, which adds seats and tickets to the application of `shop`. */
import type { Role } from '../harness/scenario.ts'
import { type ShopPlan, shop } from '../shop/application.ts'
import { execute } from '../shop/surroundings.ts'

export const DEFAULTS = { defaults: '0.8' } as const

export function boxOffice(plan: ShopPlan): ReturnType<typeof shop> {
  const scenario = shop(plan)
  return { ...scenario, settings: { ...scenario.settings, ...DEFAULTS } }
}

export function administer(role: Role, ...statements: string[]): Promise<void> {
  return execute('psql', role.databaseUrl, ...statements)
}

/** Changes a default of the application's role, and ends its idle sessions to apply it. */
export function alterRole(role: Role, setting: string): Promise<void> {
  return administer(
    role,
    `ALTER ROLE shop_app SET ${setting}`,
    `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
     WHERE usename = 'shop_app' AND state = 'idle'`,
  )
}
