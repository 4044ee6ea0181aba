/** The records of Pino and Winston get the ids of their work, and a node can log through them. */
import { Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import pino from 'pino'
import { expect, it, onTestFinished, vi } from 'vitest'
import winston from 'winston'
import { connect, createNode, type MpregError, pinoMixin, winstonFormat } from '../../src/index.ts'

const SETTINGS = { name: 'web-1', port: 0, monitoringPort: 0, enableDefaultQueue: true } as const

function collector() {
  const records: Record<string, unknown>[] = []
  const stream = new Writable({
    write(chunk, _encoding, done) {
      records.push(JSON.parse(String(chunk)))
      done()
    },
  })
  return { records, stream }
}

const LOGGERS = {
  Pino: (stream: Writable) => pino({ mixin: pinoMixin(), messageKey: 'message' }, stream),
  Winston: (stream: Writable) =>
    winston.createLogger({
      format: winston.format.combine(winstonFormat(), winston.format.json()),
      transports: [new winston.transports.Stream({ stream })],
    }),
}

it.each(['Pino', 'Winston'] as const)(
  'gives the records of %s the id of the error',
  async (name) => {
    const { records, stream } = collector()
    const logger = LOGGERS[name](stream)
    const info = (text: string) => (logger as { info(text: string): void }).info(text)
    const node = await createNode(SETTINGS, { logger })
    onTestFinished(() => node.stop())
    node.workflow('order', (run) =>
      run.step(
        'charge',
        async () => {
          await sleep(1)
          info('charging')
          throw new Error('declined')
        },
        { retries: 0 },
      ),
    )
    node.register('checkout', async () => {
      await sleep(1)
      info('checking out')
      await (await node.workflows.start('order', 1, { id: 'o-17' })).result()
    })
    await node.start()
    info('ready')
    const client = await connect({ url: node.url })
    onTestFinished(() => client.close())
    const error = (await client.call('checkout').catch((thrown) => thrown)) as MpregError
    expect(inspect(error)).toContain(`traceId: '${error.traceId}'`)

    const ids = { node: 'web-1', trace_id: error.traceId }
    const ofRun = { ...ids, workflow: 'order', run_id: 'o-17' }
    await vi.waitFor(() =>
      expect(records.filter(({ trace_id }) => trace_id)).toMatchObject([
        { message: 'checking out', ...ids },
        { message: 'charging', ...ofRun },
        { message: expect.stringContaining("step 'charge' of run o-17"), ...ofRun },
        { message: expect.stringContaining('failed on run o-17'), scope: 'client.api', ...ofRun },
      ]),
    )
    expect(records.find(({ message }) => message === 'ready')).not.toHaveProperty('node')
  },
)

it('adds the ids to JSON records, and leaves text lines as they are', async () => {
  for (const logFormat of ['json', 'text'] as const) {
    const lines: string[] = []
    const settings = { ...SETTINGS, logFormat, logDebugScopes: ['server'] }
    const node = await createNode(settings, { logSink: (line) => lines.push(line) })
    onTestFinished(() => node.stop())
    await node.start()
    const error = (await node.call('missing').catch((thrown) => thrown)) as MpregError
    expect(Object.keys(error)).toContain('traceId')
    const line = lines.find((one) => one.includes('request failed')) as string
    if (logFormat === 'text') expect(line).not.toContain(error.traceId)
    else expect(JSON.parse(line)).toMatchObject({ node: 'web-1', trace_id: error.traceId })
  }
})

it('refuses a logger that it cannot write to', async () => {
  await expect(createNode(SETTINGS, { logger: {} as never })).rejects.toMatchObject({
    code: 'invalid_option',
  })
})
