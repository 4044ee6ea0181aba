/** Follows docs/reference/tls.md with real certificates, three processes and a browser. */
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../src/client-node.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import type { Running } from '../support/run-mpreg.ts'
import { PageProject } from './page-project.ts'
import { servePage } from './serve-page.ts'

const project = await PageProject.open(
  'docs/reference/tls.md',
  [7401, 7402, 7403, 7481, 7482, 7483],
)
const inProject = (file: string) => path.join(project.folder, file)
let nodes: Running[]

beforeAll(async () => {
  await project.shell(project.block('sh', 'openssl'))
  const starts = project.block('sh', 'sh start.sh').matchAll(/^sh (.+) &$/gm)
  nodes = [...starts].map(([, words = '']) => project.start('sh', ...words.split(' ')))
  await Promise.all(nodes.map((node) => node.printed(/MPREG_MONITORING_URL=https:/)))
})
afterAll(() => project.close())

describe('end-to-end TLS', () => {
  it('commands reach a healthy fabric whose members agree', async () => {
    const commands = project.block('sh', 'mpreg doctor')
    await expect.poll(() => project.shell(commands), { timeout: 120_000 }).toContain('healthy')
  })

  it('the certificates pass the strict checks that Python 3.13 applies', async () => {
    const strict = ['verify', '-x509_strict', '-CAfile', 'tls/ca.pem', 'tls/oak.pem']
    expect(await project.run('openssl', ...strict)).toBe('tls/oak.pem: OK\n')
  })

  it('an application calls and publishes', async () => {
    expect(await project.run('node', 'client.mts')).toBe(project.block('output'))
  })

  it.skipIf(skipBrowser)('a browser receives the published message', async () => {
    writeFileSync(inProject('live.js'), project.block('js'))
    await project.run('../node_modules/.bin/rolldown', 'live.js', '--file', 'bundle.js')
    const script = readFileSync(inProject('bundle.js'), 'utf8')
    await using browser = await startChromium()
    await using site = await servePage(`<body><script type="module">${script}</script>`)
    // Ignoring certificate errors stands in for importing ca.pem into the browser.
    const page = await browser.newPage({ ignoreHTTPSErrors: true })
    await page.goto(site.url)
    await expect.poll(() => page.innerText('body')).toBe('We are open')
  })

  it('metrics are served over HTTPS', async () => {
    expect(await project.shell(project.block('sh', 'curl'))).toContain('# TYPE mpreg_')
  })

  it('no port answers without TLS, and a caller without the CA certificate is told why it fails', async () => {
    const at = (scheme: string, port: number) => `${scheme}://127.0.0.1:${project.port(port)}`
    await expect(connect({ url: at('ws', 7401), authToken: 'c-81f3' })).rejects.toThrow()
    await expect(fetch(`${at('http', 7481)}/livez`)).rejects.toThrow()
    await expect(connect({ url: at('wss', 7401), authToken: 'c-81f3' })).rejects.toThrow(
      /Certificate of the other side refused.*(UNABLE_TO_VERIFY_LEAF_SIGNATURE|SELF_SIGNED_CERT_IN_CHAIN)/,
    )
  })

  it('no node warns about its own address being among its peers', () => {
    expect(nodes.map(({ stderr }) => stderr).join('')).not.toContain('Connection to self')
  })
})
