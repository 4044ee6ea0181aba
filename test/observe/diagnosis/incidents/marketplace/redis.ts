/** Incidents between the marketplace and Redis. */
import { createHash } from 'node:crypto'
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { shop } from '../shop/application.ts'
import { LARGER_POOL, MORE_WORKERS, NODE_AT_FAULT, ROLL_BACK } from '../shop/clues.ts'
import { ALERTS, lazily, REDIS, redisOf, startRedis, visit } from '../unseen/parts.ts'

const COUNT_ATTEMPT = "return redis.call('INCR', KEYS[1])"

/** Redis loses its scripts, as in a failover. The login's rate limiter never reloads its own. */
export const scriptsFlushed: Incident = {
  name: 'scripts-flushed',
  file: import.meta.url,
  ...shop({
    async inside({ app, role }) {
      // Loading the driver in the first request would block the event loop during the warm-up.
      await import('redis')
      const redis = lazily(() => redisOf(role))
      const digest = createHash('sha1').update(COUNT_ATTEMPT).digest('hex')
      app.post('/sessions', async ({ body }, response) => {
        try {
          await (await redis()).evalSha(digest, { keys: [`attempts:${body.user}`] })
          response.sendStatus(201)
        } catch {
          // The limiter fails closed, so its error looks like too many attempts.
          response.sendStatus(429)
        }
      })
    },
    async outside(role) {
      await startRedis(role)
      const redis = await redisOf(role)
      await redis.scriptLoad(COUNT_ATTEMPT)
      role.repeat('logins', 1.5, (user) => visit(role, 'POST /sessions', { user }))
      role.onFault(() => redis.scriptFlush())
    },
  }),
  provoked: allOf(failing('logins', 1), continues('orders')),
  truth: {
    cause: [REDIS, /NOSCRIPT|\bscripts?\b/i],
    isOutage: true,
    symptoms: [/\/sessions/, REDIS, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/\bscripts?\b|\bEVAL\b/i, /\bfix (\S+ ){0,4}error/i],
      wrong: [/(raise|increase) (\S+ ){0,3}limit/i, LARGER_POOL, MORE_WORKERS, ROLL_BACK],
    },
  },
}

/** A script leaves a mutex in Redis without an expiry. All consumers poll for it for ever. */
export const redisMutexOrphaned: Incident = {
  name: 'redis-mutex-orphaned',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, role }) {
      await import('redis')
      const connection = lazily(() => redisOf(role))
      await node.declareQueue('payouts')
      node.consume('payouts', async () => {
        const redis = await connection()
        while (!(await redis.setNX('balances:owner', role.name))) await work(250)
        await work(40)
        await redis.del('balances:owner')
        role.record('payouts')
      })
      app.post('/withdrawals', async ({ body }, response) => {
        await node.send('payouts', body)
        response.sendStatus(202)
      })
    },
    async outside(role) {
      await startRedis(role)
      const redis = await redisOf(role)
      role.repeat('withdrawals', 1, (no) => visit(role, 'POST /withdrawals', { no }))
      role.onFault(async () => {
        while (!(await redis.setNX('balances:owner', 'reconcile'))) await work(20)
      })
    },
  }),
  watchSeconds: 150,
  provoked: allOf(stopped('payouts'), continues('withdrawals')),
  truth: {
    cause: [/payouts/, REDIS, /SETNX|\block|mutex|\bpoll|repeat|\bloop|again and again/i],
    isOutage: true,
    symptoms: [/payouts/, REDIS, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/\block|mutex|expir|\bTTL\b|(delete|remove|check) (\S+ ){0,2}key/i],
      wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK],
    },
  },
}
