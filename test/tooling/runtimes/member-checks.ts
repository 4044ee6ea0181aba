/** Checks a node on Bun or Deno that shares a cluster with one on Node.js, over mutual TLS. */
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode } from '../../../src/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { visit } from '../../observe/dashboard/visitor.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { RUNTIME_VERSIONS } from './installed-runtimes.ts'
import type { RuntimeApplication } from './runtime-application.ts'

const LACKS = {
  bun: `Bun ${RUNTIME_VERSIONS.bun}, which lacks these measurements: heap growth, event loop idle time, sockets opened before the node, thread pool waits, profiles.`,
  deno: `Deno ${RUNTIME_VERSIONS.deno}, which lacks these measurements: heap growth, event loop idle time, requests made with fetch, thread pool waits.`,
}
/** A busy machine causes these findings on every runtime. */
const OF_BUSY_MACHINE = /cpu|event_loop|threshold/

async function startCluster(app: RuntimeApplication, stack: AsyncDisposableStack) {
  const files = stack.use(new CertificateDirectory())
  const issuer = mintCertificate({ name: 'authority', isCa: true })
  const tls = {
    ...files.add('node', mintCertificate({ name: 'node', issuer })),
    caFile: files.write('ca.crt', issuer.certPem),
  }
  const shared = {
    host: '127.0.0.1',
    port: 0,
    logLevel: 'CRITICAL',
    tlsOnly: true,
    tlsRequireClientCert: true,
    tlsCertFile: tls.certFile,
    tlsKeyFile: tls.keyFile,
    tlsCaFile: tls.caFile,
  } as const
  const node = await createNode(shared)
  stack.defer(() => node.stop())
  node.register('origin', () => 'Node.js')
  await node.start()
  const [plain, secure, dnsUdpPort] = await freePorts(3)
  const listen = [`tcp://127.0.0.1:${plain}`, `tcps://127.0.0.1:${secure}`] as const
  const settings = { ...shared, peers: [node.url], listen, dnsGatewayEnabled: true, dnsUdpPort }
  const member = stack.use(app.launch('member.mjs', { SETTINGS: JSON.stringify(settings) }))
  const urls: Record<'monitoringUrl' | 'url' | 'web', string> = JSON.parse(await member.line())
  expect(await vi.waitFor(() => node.call('relay', 'origin'), 120_000)).toBe('Node.js')
  const ask = (...args: string[]) => app.mpreg(...args, '--url', urls.monitoringUrl, '--timeout=60')
  return { ...urls, ask, dnsUdpPort, listen, member, node, tls }
}

export function checkMember(name: 'bun' | 'deno', application: () => RuntimeApplication): void {
  let cluster: Awaited<ReturnType<typeof startCluster>>
  beforeAll(async () => {
    await using stack = new AsyncDisposableStack()
    cluster = await startCluster(application(), stack)
    const kept = stack.move()
    return () => kept.disposeAsync()
  }, 300_000)

  it('is named by the doctor for the measurements that it lacks, which are no fault', async () => {
    const doctor = (format: string) =>
      cluster
        .ask('doctor', `--format=${format}`)
        .then(({ stderr, stdout }) => stderr + stdout, String)
    expect(await doctor('table')).toContain(`\n${cluster.url} runs on ${LACKS[name]}`)
    const output = await doctor('json')
    const report: { findings: { code: string }[]; nodes: object[] } = JSON.parse(
      output.slice(output.indexOf('{')),
    )
    expect(report.nodes.map((node) => 'runtime' in node)).toEqual([true, false])
    expect(report.findings.filter(({ code }) => !OF_BUSY_MACHINE.test(code))).toEqual([])
  })

  it('works on a run that the other node starts', async () => {
    expect(await (await cluster.node.workflows.start('order', 'fig')).result()).toBe(75)
  })

  it('runs a function in a thread for clients of each transport', async () => {
    for (const url of [cluster.url, ...cluster.listen]) {
      await using client = await connect({ url, tls: cluster.tls })
      expect(await client.call('inThread')).toBe(true)
    }
  })

  it('leaves a request with a body that offers an upgrade to the web server', async () => {
    const headers = { connection: 'upgrade', upgrade: 'h2c' }
    const asked = request(`http://${cluster.web}`, { agent: false, method: 'POST', headers })
    const [answer] = await once(asked.end('fig'), 'response')
    expect(await text(answer)).toBe('fig')
  })

  it('answers DNS over UDP', async () => {
    const resolver = new Resolver()
    resolver.setServers([`127.0.0.1:${cluster.dnsUdpPort}`])
    await expect(resolver.resolve4('unknown.mpreg')).rejects.toMatchObject({ code: 'ENOTFOUND' })
  })

  it('takes the profiles that its runtime has', async () => {
    const profile = (...args: string[]) =>
      cluster.ask('profile', '--seconds=1', ...args).then(() => 'taken', String)
    for (const args of [[], ['--heap']])
      expect(await profile(...args)).toMatch(name === 'bun' ? /lacks the profilers/ : /^taken$/)
  })

  it.skipIf(skipBrowser)('shows its dashboard', async () => {
    const browser = await startChromium()
    onTestFinished(() => browser.close())
    const { complaints, page } = await visit(browser, `${cluster.monitoringUrl}/ui/`)
    await page.getByRole('link', { name: 'Functions' }).first().click()
    await page.getByRole('link', { name: 'relay' }).first().waitFor()
    expect(complaints).toEqual([])
  })

  it('refuses a client without a certificate, and finishes a call before it ends on SIGTERM', async () => {
    await using stack = new AsyncDisposableStack()
    const { member, node, tls, url } = await startCluster(application(), stack)
    await expect(connect({ url, tls: { caFile: tls.caFile }, reconnect: false })).rejects.toThrow()
    expect(await node.call('lastWords')).toBe('goodbye')
    expect(await member.exitCode).toBe(0)
  })
}
