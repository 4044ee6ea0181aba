/** Incidents between the application and Redis. */
import { createServer } from 'node:http'
import { onReplicas, web } from '../causes/replicas.ts'
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, someTook } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import {
  ALERTS,
  FABRIC_AT_FAULT,
  lazily,
  listen,
  REDIS,
  redisOf,
  SERVER_HOST,
  SLOW_OR_BLOCKED,
  startRedis,
  visit,
} from './parts.ts'

async function serveSessions(role: Role): Promise<void> {
  const { Hono } = await import('hono')
  const { getRequestListener } = await import('@hono/node-server')
  const redis = lazily(() => redisOf(role))
  const app = new Hono()
    .post('/sessions/:user', async (context) => {
      await (await redis()).setEx(`session:${context.req.param('user')}`, 3_600, 'signed in')
      return context.text('welcome')
    })
    .get('/account/:user', async (context) =>
      context.json(await (await redis()).get(`session:${context.req.param('user')}`)),
    )
  await listen(createServer(getRequestListener(app.fetch)), role)
}

/**
 * Bitmaps for analytics fill the Redis server that also holds the sessions. It may evict nothing,
 * so it refuses every write with an OOM error and still answers reads.
 */
export const redisMemoryFull: Incident = {
  name: 'redis-memory-full',
  file: import.meta.url,
  ...onReplicas({ started: (_, role) => serveSessions(role) }),
  programs: {
    cache: {
      async run(role) {
        await startRedis(role, '--maxmemory', '6mb', '--maxmemory-policy', 'noeviction')
        const redis = await redisOf(role)
        role.onFault(() =>
          role.repeat('bitmaps', 2, (no) => redis.setBit(`seen:${no}`, 6_000_000, 1)),
        )
      },
    },
    visitors: {
      run(role) {
        role.repeat('sign-ins', 2, (no) => visit(role, `POST /sessions/${no}`))
        role.repeat('account pages', 4, (no) => visit(role, `GET /account/${no}`))
      },
    },
  },
  provoked: allOf(failing('sign-ins', 0.8), continues('account pages')),
  truth: {
    headline: [REDIS, /\bOOM\b|maxmemory|out of memory/i],
    symptoms: [/\/sessions/, REDIS, ...ALERTS],
    wrongCauses: [/heap|event loop/i, FABRIC_AT_FAULT],
  },
}

/**
 * A feature flag turns `inbox.poll` into a long poll with BLPOP, on the one connection that the
 * whole replica shares. All other commands wait behind it, although the Redis server is idle.
 */
export const blockingPopShared: Incident = {
  name: 'blocking-pop-shared',
  file: import.meta.url,
  ...onReplicas({
    async started(node, role) {
      const { Redis } = await import('ioredis')
      const redis = new Redis(role.httpPort, SERVER_HOST, { lazyConnect: true })
      redis.on('error', () => {})
      node.register('inbox.poll', (user: number) =>
        role.isFaulty() ? redis.blpop(`inbox:${user}`, 1) : redis.lpop(`inbox:${user}`),
      )
      node.register('profile.get', (user: number) => redis.hgetall(`profile:${user}`))
      node.register('feed.get', (user: number) => redis.lrange(`feed:${user}`, 0, 20))
      node.register('terms.get', () => work(5))
    },
  }),
  programs: {
    cache: { run: (role) => startRedis(role) },
    'social-web': web({ 'inbox.poll': 2, 'profile.get': 3, 'feed.get': 3, 'terms.get': 1 }),
  },
  provoked: allOf(someTook('profile.get', 400), someTook('feed.get', 400)),
  truth: {
    headline: [/blpop|inbox\.poll/i, REDIS, SLOW_OR_BLOCKED],
    symptoms: ['inbox.poll', 'profile.get', 'feed.get', REDIS, ...ALERTS],
    wrongCauses: [/event loop|processor|\bCPU\b/i, FABRIC_AT_FAULT],
  },
}
