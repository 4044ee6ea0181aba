import { afterAll, beforeAll, describe, it } from 'vitest'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { installPackages, launch } from './instrumented.ts'

interface Span {
  readonly name: string
  readonly parent: string | undefined
}

const EVERY_INSTRUMENTATION = `
const { context, trace } = require('@opentelemetry/api')
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks')
const { TracerProvider } = require('@opentelemetry/sdk-trace')
globalThis.spans = []
Error.stackTraceLimit = 30
const onStart = (span, parent) => spans.push({
  name: span.name,
  parent: trace.getSpan(parent)?.name,
  // A failure then says which code has made the span.
  source: new Error().stack.split('\\n').find((line) => line.includes('/src/')),
})
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [{ onStart, onEnd() {} }] }))
const classes = ['Pg', 'Net', 'Dns', 'Http', 'Undici', 'Fs'].map(
  (name) => require('@opentelemetry/instrumentation-' + name.toLowerCase())[name + 'Instrumentation'],
)
for (const Instrumentation of classes) new Instrumentation()
for (const name of ['pg', 'net', 'dns', 'http', 'https', 'fs', 'fs/promises']) require(name)
require('node:module').syncBuiltinESMExports()
`

it('makes no spans when a node loads code or files late', { timeout: 300_000 }, async (context) => {
  using folder = new CertificateDirectory()
  function write(suffix: string) {
    const { certPem, keyPem } = mintCertificate({ name: 'node' })
    return {
      tlsCertFile: folder.write(`cert${suffix}`, certPem),
      tlsKeyFile: folder.write(`key${suffix}`, keyPem),
    }
  }
  write('.new')
  const { first } = await launch<Span[]>(context, 'late-work.mjs', {
    preload: EVERY_INSTRUMENTATION,
    options: { files: write('') },
  })
  context.expect([...new Set(first.map((span) => JSON.stringify(span)))]).toEqual([])
})

describe.skipIf(!isPostgresNeeded)("MPREG's own work", { timeout: 240_000 }, () => {
  let server: PostgresServer
  beforeAll(async () => {
    installPackages()
    server = await createPostgresServer()
    await server.start()
  }, 300_000)
  afterAll(() => server?.dispose())

  it("makes no spans, and leaves the application's own alone", async (context) => {
    const { expect } = context
    const program = await launch(context, 'idle.mjs', {
      preload: EVERY_INSTRUMENTATION,
      options: { databaseUrl: server.url },
    })
    const worked = await program.ask<Span[]>('work')
    await program.ask('settle')
    const idle = await program.ask<Span[]>('idle')
    expect([...new Set(idle.map((span) => JSON.stringify(span)))]).toEqual([])

    const parentsOf = (prefix: string) =>
      worked.filter(({ name }) => name.startsWith(prefix)).map(({ parent }) => parent)
    for (const name of ['fs readFileSync', 'dns.lookup', 'GET'])
      expect(parentsOf(name)).toContain('checkout')
    expect(parentsOf('tcp.connect')).toContain('pg.connect')
    // The second send has used the application's transaction.
    expect(new Set(parentsOf('pg.query'))).toEqual(
      new Set([
        ...['node', 'local', 'client', 'worker'].map((name) => `process workflow.${name}`),
        ...['request ask', 'execute ask', 'checkout', 'send node-mails'],
      ]),
    )
  })
})
