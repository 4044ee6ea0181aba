/** Tests the monitoring service over HTTPS, including users who present a client certificate. */
import { type RequestOptions, request } from 'node:https'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import {
  CertificateDirectory,
  type Minted,
  mintCertificate,
} from '../../core/transport/mint-certificate.ts'

const files = new CertificateDirectory()
const issuer = mintCertificate({ name: 'test authority', isCa: true })
const own = mintCertificate({ name: 'node', issuer })
const anna = mintCertificate({ name: 'anna', issuer })
const robot = mintCertificate({ name: '', dnsNames: ['robot.example'], issuer })
const stranger = mintCertificate({ name: 'stranger', issuer })
const forged = mintCertificate({ name: 'anna' })
let node: Node

beforeAll(async () => {
  const { certFile, keyFile } = files.add('node', own)
  node = await createNode({
    host: '127.0.0.1',
    port: 0,
    logLevel: 'CRITICAL',
    tlsCertFile: certFile,
    tlsKeyFile: keyFile,
    tlsCaFile: files.write('ca.crt', issuer.certPem),
    monitoringTls: true,
    monitoringLocalAccess: false,
    monitoringToken: 'admins-only',
    tokenRights: { anna: { role: 'operator' }, 'robot.example': { role: 'reader' } },
  })
  await node.start()
})
afterAll(async () => {
  await node?.stop()
  files[Symbol.dispose]()
})

/**
 * Resolves with the status and body of the response.
 * @param shown The client certificate to present.
 */
function ask(path: string, shown?: Minted, options: RequestOptions = {}) {
  const { promise, reject, resolve } = Promise.withResolvers<{ status?: number; body: unknown }>()
  const credentials = shown && { cert: shown.certPem, key: shown.keyPem }
  const asked = request(
    `${node.monitoringUrl}${path}`,
    { ca: issuer.certPem, agent: false, ...credentials, ...options },
    async (answer) => {
      const text = (await answer.setEncoding('utf8').toArray()).join('')
      resolve({ status: answer.statusCode ?? 0, body: text === '' ? undefined : JSON.parse(text) })
    },
  )
  asked.on('error', reject)
  asked.end()
  return promise
}

describe('a client certificate', () => {
  it('identifies the caller by its subject or its alternative name', async () => {
    expect(node.monitoringUrl).toMatch(/^https:/)
    expect(await ask('/mgmt/v1/whoami', anna)).toMatchObject({
      status: 200,
      body: { actor: 'anna', role: 'operator' },
    })
    expect(await ask('/mgmt/v1/whoami', robot)).toMatchObject({
      body: { actor: 'robot.example', role: 'reader' },
    })
    expect(await ask('/health', anna)).toMatchObject({ status: 200 })
  })

  it('is ignored if it has no role or comes from another CA', async () => {
    for (const shown of [undefined, stranger, forged])
      for (const path of ['/mgmt/v1/whoami', '/health'])
        expect(await ask(path, shown)).toMatchObject({ status: 401 })
    const headers = { Authorization: 'Bearer admins-only' }
    expect(await ask('/mgmt/v1/whoami', stranger, { headers })).toMatchObject({
      body: { actor: 'monitoring_token' },
    })
  })

  it('is not accepted for cross-origin requests, although the browser presents it with them', async () => {
    const post = (origin: string) =>
      ask('/log?no_such_parameter=1', anna, { method: 'POST', headers: { Origin: origin } })
    expect(await post('https://elsewhere.example')).toMatchObject({ status: 401 })
    expect(await post(String(node.monitoringUrl))).toMatchObject({ status: 400 })
  })
})
