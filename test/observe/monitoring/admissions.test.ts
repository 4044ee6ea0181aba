import { SignJWT } from 'jose'
import { expect, it, onTestFinished } from 'vitest'
import {
  connect,
  createNode,
  LoginRefusedError,
  type SettingsInput,
  type UserOptions,
} from '../../../src/index.ts'
import { collectRows } from '../../support/observed-table.ts'
import { stopNow } from '../../support/stop-now.ts'

async function start(settings: SettingsInput, users?: UserOptions) {
  const node = await createNode(
    { port: 0, logLevel: 'ERROR', release: 'r1', ...settings },
    users && { users },
  )
  await node.start()
  onTestFinished(() => stopNow(node))
  const rows = collectRows(node)
  return {
    node,
    rows,
    async open(authToken: string) {
      const client = await connect({
        url: node.url,
        authToken,
        program: { program: 'shop', pid: 1, host: 'h' },
      })
      onTestFinished(() => client.close())
      return client
    },
    counts: () =>
      Object.fromEntries(
        rows('admission').map(({ count, losses, name, reason = 'admitted' }) => [
          `${name} ${reason}`,
          losses?.refused ?? count,
        ]),
      ),
  }
}

it('records what users are refused, by door and reason', async () => {
  const { counts, node, open, rows } = await start(
    {},
    {
      userLimits: { connectionsMax: 1, subscriptionsMax: 1 },
      authenticate({ token }) {
        if (token === 'forged') throw new LoginRefusedError('the signature is wrong')
        if (token === 'unlucky') throw new Error('the database is down')
        return { id: 'ada', subscribe: ['news.*'], ...(token === 'old' && { expiresAt: 1 }) }
      },
    },
  )
  node.register('erase', () => {})
  const client = await open('good')
  for (const token of ['forged', 'unlucky', 'old', 'good'])
    await expect(open(token)).rejects.toThrow()
  await expect(client.subscribe('salaries', () => {})).rejects.toThrow()
  await client.subscribe('news.a', () => {})
  await expect(client.subscribe('news.b', () => {})).rejects.toThrow()
  await expect(client.call('erase')).rejects.toThrow()
  await expect(client.publish('news.a', 1)).rejects.toThrow()
  expect(counts()).toEqual({
    'logins admitted': 2,
    'logins invalid': 1,
    'logins unavailable': 1,
    'logins expired': 1,
    'connections admitted': 1,
    'connections limit': 1,
    'subscriptions admitted': 1,
    'subscriptions forbidden': 1,
    'subscriptions limit': 1,
    'requests forbidden': 2,
  })
  expect(rows('admission').find(({ reason }) => reason === 'invalid')).toMatchObject({
    program: '(user)',
    release: 'r1',
    errors: { 'the signature is wrong': { count: 1 } },
  })
})

it('records the wrong credential and the exceeded limits of an application', async () => {
  const { counts, node, open, rows } = await start({
    authTokens: { shop: 'the-right-token-of-the-shop' },
    pubsubSubscriptionsPerConnectionMax: 1,
    rpcRequestsPerConnectionMax: 1,
  })
  node.register('hang', () => new Promise(() => {}))
  await expect(open('wrong')).rejects.toThrow()
  const client = await open('the-right-token-of-the-shop')
  await client.subscribe('a', () => {})
  await expect(client.subscribe('b', () => {})).rejects.toThrow()
  await expect(Promise.all([client.call('hang'), client.call('hang')])).rejects.toThrow()
  expect(counts()).toMatchObject({
    'connections credential_refused': 1,
    'subscriptions limit': 1,
    'requests limit': 1,
  })
  expect(new Set(rows('admission').map(({ program }) => program))).toEqual(new Set(['shop']))
})

it('records how long a call waits for a worker thread, and no wait for other calls', async () => {
  const { node, rows } = await start({})
  node.register('fib', {
    module: new URL('../../node/app/fixtures/cpu.ts', import.meta.url),
    export: 'fibonacci',
  })
  node.register('plain', () => {})
  await node.call('fib', 20)
  await node.call('plain')
  const [fib, plain] = rows('call')
  expect(fib?.wait?.sum_ms).toBeGreaterThan(0)
  expect(fib?.wait?.sum_ms).toBeLessThanOrEqual(fib?.total?.sum_ms ?? 0)
  expect(plain).not.toHaveProperty('wait')
})

it('tells a missing or expired JWT from one with a wrong signature', async () => {
  const secret = 'kq3Vx8Lw0pZr5Tn7Yb2Mc9Hd4Fg6Js1A'
  const { counts, node, open } = await start({}, { jwt: { secret, grant: () => ({}) } })
  const expired = new SignJWT({ sub: 'ada', exp: 1 }).setProtectedHeader({ alg: 'HS256' })
  await expect(connect(node.url)).rejects.toThrow()
  for (const key of [secret, 'another'])
    await expect(open(await expired.sign(Buffer.from(key)))).rejects.toThrow()
  expect(counts()).toEqual({ 'logins missing': 1, 'logins expired': 1, 'logins invalid': 1 })
})
