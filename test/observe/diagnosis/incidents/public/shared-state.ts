/** Incidents of locks and the cache, modelled on public reports. */
import { ERROR_RATE_ALERT, LATENCY_ALERT } from '../harness/judge.ts'
import { frontAndReplicas, work } from '../harness/parts.ts'
import { counted, failing } from '../harness/provocation.ts'
import type { Incident, ProgramPlan } from '../harness/scenario.ts'

function lockUser(node: string, { leaks }: { readonly leaks: boolean }): ProgramPlan {
  return {
    async run(role) {
      const { coordination } = await role.connect(node)
      role.repeat(role.name, 4, async () => {
        const lock = await coordination.lock('invoice-numbers', { timeoutMs: 3_000 })
        await work(10)
        if (leaks && role.isFaulty()) throw new Error('the template is missing')
        await lock.release()
      })
    },
  }
}

/**
 * An error makes a worker skip the release of a lock, and no other worker gets it again. Here the
 * worker stays alive, so its client keeps renewing the lease.
 */
export const lockNeverReleased: Incident = {
  name: 'lock-never-released',
  file: import.meta.url,
  source: 'https://github.com/dask/distributed/issues/2362',
  storage: 'sqlite',
  nodes: frontAndReplicas({ isMember: true }),
  programs: {
    'refund-service': lockUser('api-1', { leaks: false }),
    'pdf-writer': lockUser('api-2', { leaks: true }),
  },
  provoked: failing('refund-service', 0.9),
  truth: {
    headline: ['invoice-numbers'],
    details: ['pdf-writer'],
    symptoms: ['invoice-numbers', /\block/i, 'refund-service', ERROR_RATE_ALERT, LATENCY_ALERT],
  },
}

/**
 * Every write invalidates a whole cache instead of the entries that it affects. Once writes are
 * frequent the cache stays cold, although the readers ask for the same keys as before.
 */
export const invalidationOnEveryWrite: Incident = {
  name: 'invalidation-on-every-write',
  file: import.meta.url,
  source: 'https://github.com/joshuaswarren/remnic/issues/1904',
  settings: { enableDefaultCache: true },
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    'search-api': {
      async run(role) {
        const { cache } = await role.connect('api-1')
        role.repeat('searches', 12, async (no) => {
          const key = `rankings:${no % 20}`
          if ((await cache.get(key)) !== undefined) return
          role.record('misses')
          await work(200)
          await cache.put(key, { best: no }, { ttlSeconds: 3_600 })
        })
      },
    },
    'fact-importer': {
      async run(role) {
        const { cache } = await role.connect('web-1')
        role.onFault(() => role.repeat('imports', 2, () => cache.invalidate('rankings')))
      },
    },
  },
  provoked: counted('misses', 100),
  truth: {
    headline: ['rankings'],
    details: [/invalidat/i],
    symptoms: ['rankings', /cache/i],
  },
}
