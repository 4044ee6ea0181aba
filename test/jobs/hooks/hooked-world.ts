/** A simulated node with a hook that notes how each attempt has ended. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { aroundWork, type WorkInfo } from '../../../src/index.ts'
import { setUp } from '../workflows/sim-world.ts'

export const QUIET = { onError() {} }
export const ACME = { tags: { tenant: 'acme' } }

export const forever = () => new Promise<never>(() => {})

export const untilAborted = ({ signal }: { readonly signal: AbortSignal }) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('aborted'))))

export const failing = (error: unknown) => (): never => {
  throw error
}

export function record(worker: Parameters<typeof aroundWork>[0]) {
  const tenants = new AsyncLocalStorage<string | undefined>()
  const lines: string[] = []
  const errors: unknown[] = []
  const works: WorkInfo[] = []
  const remove = aroundWork(worker, async (work, next) => {
    const { attempt, isReplay, kind, name, step = name } = work
    const title = `${kind} ${step} ${attempt}${isReplay ? ' replay' : ''}`
    works.push({ ...work })
    await undefined
    try {
      lines.push(`${title}: ${(await tenants.run(work.tags.tenant, next)).status}`)
    } catch (error) {
      errors.push(error)
      lines.push(`${title}: ${(error as Error).name}${work.isLastAttempt ? ' for good' : ''}`)
    }
  })
  return { errors, lines, remove, tenant: () => tenants.getStore(), works }
}

export async function hookedWorld() {
  const world = await setUp()
  return { ...world, ...record(world.node) }
}
