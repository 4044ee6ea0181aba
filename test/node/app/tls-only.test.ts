import { afterAll, afterEach, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { freePorts } from '../../../src/tools/testing/index.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'

const files = new CertificateDirectory()
const authority = mintCertificate({ name: 'authority', isCa: true })
const caFile = files.write('ca.pem', authority.certPem)
const { certFile, keyFile } = files.add('node', mintCertificate({ name: 'oak', issuer: authority }))
const secure = { tlsOnly: true, tlsCaFile: caFile, tlsCertFile: certFile, tlsKeyFile: keyFile }
const nodes: Node[] = []
const logged: string[] = []

async function start(settings: SettingsInput): Promise<Node> {
  const node = await createNode(
    { port: 0, monitoringEnabled: false, logLevel: 'WARNING', ...settings },
    { logSink: (line) => void logged.push(line) },
  )
  nodes.push(node)
  await node.start()
  return node
}

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.stop()))
  logged.length = 0
})
afterAll(() => files[Symbol.dispose]())

describe('a node with tls_only', () => {
  it('has a single TLS listener, which both nodes and clients use', async () => {
    const oak = await start(secure)
    const elm = await start({ ...secure, peers: [oak.url] })
    elm.register('where', () => 'elm')
    expect(oak.endpoints).toEqual([oak.url])
    expect(oak.url).toMatch(/^wss:/)
    await using client = await connect({ url: oak.url, tls: { caFile } })
    await expect.poll(() => client.call('where')).toBe('elm')
    await expect(connect(oak.url.replace('wss:', 'ws:'))).rejects.toThrow()
  })

  it('requires client certificates on that port, but not on a local plaintext port', async () => {
    const listen = ['ws://127.0.0.1:0']
    const oak = await start({ ...secure, tlsRequireClientCert: true, listen })
    await expect(connect({ url: oak.url, tls: { caFile } })).rejects.toThrow()
    await using proved = await connect({ url: oak.url, tls: { caFile, certFile, keyFile } })
    await using local = await connect(oak.endpoints[1] as string)
    expect([await proved.call('echo', 1), await local.call('echo', 2)]).toEqual([1, 2])
  })

  it('does not dial a plaintext address that it learns from other nodes', async () => {
    const oak = await start({ ...secure, listen: ['ws://127.0.0.1:0'] })
    // This node lacks the CA certificate, so it cannot link to elm either.
    const plain = await start({ peers: [oak.endpoints[1] as string] })
    const elm = await start({ ...secure, peers: [oak.url] })
    await expect.poll(() => JSON.stringify(elm.explainPeer(plain.url))).toContain('has tls_only')
    expect(plain.snapshot().connections_total).toBe(0)
  })
})

describe('a node whose peers include another of its own addresses', () => {
  it('detects that without a warning', async () => {
    const [port] = await freePorts(1)
    const alias = `ws://127.0.0.1:${port}`
    const oak = await start({ listen: [alias], peers: [alias] })
    // Both ends of the connection have refused it.
    await expect.poll(() => oak.snapshot().fabric?.peers.refused.self).toBe(2)
    expect(logged.filter((line) => line.includes('self'))).toEqual([])
  })
})
