import { expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv, type LogScope, silentLog } from '../../../src/core/base/index.ts'
import { ClientLogin } from '../../../src/core/client/auth-token.ts'
import { errorForms } from '../../../src/core/telemetry/index.ts'
import { createNode, type EncryptionOptions } from '../../../src/index.ts'
import { withKeys } from '../encryption/keys.ts'

const WAIT = { timeout: 10_000 }
const MESSAGE = 'no mailbox ada@example.com'

function fail(): never {
  throw new Error(MESSAGE, { cause: new Error("'Lovelace' has moved") })
}

async function start(withholdErrorMessages: boolean | undefined, encryption?: EncryptionOptions) {
  const lines: string[] = []
  const node = await createNode(
    {
      host: '127.0.0.1',
      port: 0,
      enableProposals: true,
      monitoringEnabled: false,
      persistenceConfig: { mode: 'memory' },
      withholdErrorMessages,
    },
    { encryption, logSink: (line) => lines.push(line) },
  )
  onTestFinished(() => node.stop())
  await node.start()
  return { node, log: () => lines.join('\n') }
}

it.each([true, false])(
  "gives onError a hook's whole error, and logs its form: %s",
  async (isStrict) => {
    const { log, node } = await start(isStrict)
    const errors: unknown[] = []
    const handlers = { told: (error: unknown) => void errors.push(error), logged: undefined }
    for (const [name, onError] of Object.entries(handlers)) {
      await node.workflow(name, (run) => run.waitFor('never'), { onCancelled: fail, onError }).ready
      await (await node.workflows.start(name, null)).cancel()
    }
    await expect.poll(() => errors.join(), WAIT).toContain('is called again')
    expect(errors.join()).toContain(MESSAGE)
    await expect.poll(log, WAIT).toMatch(/is called again.*at fail.*Caused by/s)
    expect(log()).not.toMatch(/ada@|Lovelace/)
  },
)

it('logs only the form of what a judge or a listener has thrown', async () => {
  const { log, node } = await start(false)
  node.proposals?.judge('colour', fail)
  node.proposals?.judge('colour', () => true)
  node.proposals?.onAgreed('colour', fail)
  node.proposals?.propose('colour', 'red')
  for (const who of ['a judge of', 'a listener of']) await expect.poll(log, WAIT).toContain(who)
  expect(log()).not.toContain('ada@')
})

it.each([undefined, false])(
  'withholds messages with encryption, unless told: %s',
  async (given) => {
    const { log, node } = await start(given, withKeys('k1'))
    node.proposals?.judge('colour', fail)
    node.proposals?.propose('colour', 'red')
    await expect.poll(log, WAIT).toContain('a judge of')
    expect(log().includes('no mailbox')).toBe(given === false)
  },
)

it('logs only the form of what authToken has thrown', async () => {
  const lines: string[] = []
  const log: LogScope = {
    ...silentLog,
    errors: errorForms(true),
    warn: (line) => lines.push(line),
    scope: () => log,
  }
  const { timers } = createVirtualEnv({ seed: 1 })
  await new ClientLogin({ log, timers }, { authToken: fail }).renew(undefined)
  expect(lines).toEqual(['token not renewed: TransportError [AUTH_TOKEN] (message withheld)'])
})

it('finds a failed job by a copied form, but not by a word that every strict form has', async () => {
  const { node } = await start(false)
  await node.declareQueue('mails', { maxRetries: 0 })
  node.consume('mails', fail)
  await expect((await node.submit('mails', null)).result()).rejects.toThrow(MESSAGE)
  const counts = { 'Mailbox …': 1, 'Error (message withheld)': 1, message: 0, 'no stock …': 0 }
  for (const [error, count] of Object.entries(counts))
    expect((await node.jobs.list('mails', { error })).jobs, error).toHaveLength(count)
})
