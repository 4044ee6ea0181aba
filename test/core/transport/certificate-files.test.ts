import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, it } from 'vitest'
import { createSocketNetwork, proveTlsFiles } from '../../../src/core/transport/index.ts'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'
import { recordedEnv } from './environment.ts'
import { CertificateDirectory, mintCertificate } from './mint-certificate.ts'

const files = new CertificateDirectory()
afterAll(() => files[Symbol.dispose]())

const ca = mintCertificate({ name: 'CA', isCa: true })
const minted = mintCertificate({ name: 'node', issuer: ca })
const own = files.add('node', minted)
const caFile = files.write('ca.crt', ca.certPem)

describe('certificates and keys', () => {
  it.each<[string, string | Uint8Array]>([
    ['DER', new X509Certificate(ca.certPem).raw],
    ['UTF-16', Buffer.from(`\ufeff${ca.certPem}`, 'utf16le')],
    [
      'PEM with a byte-order mark, Windows line ends and notes',
      `\ufeff# ours\r\n${ca.certPem.replaceAll('\n', '\r\n')}`,
    ],
  ])('are read as %s', async (_, content) => {
    const network = createSocketNetwork({ env: recordedEnv() })
    const listener = await network.listen(
      { protocol: 'wss', host: '127.0.0.1', port: 0, tls: own },
      () => {},
    )
    const connection = await network.dial(listener.url, {
      tls: { caFile: files.write('other.crt', content) },
    })
    connection.close()
    await listener.close()
  })

  it('are read as DER in the case of a key', async () => {
    const keyFile = files.write(
      'der.key',
      minted.key.export({ type: 'sec1', format: 'der' }) as Buffer,
    )
    await expect(proveTlsFiles({ certFile: own.certFile, keyFile })).resolves.toBeUndefined()
  })

  const past = new Date(Date.now() - 86_400_000)
  const ended = files.add(
    'ended',
    mintCertificate({ name: 'old', issuer: ca, notBefore: new Date(+past - 1000), notAfter: past }),
  )
  const early = files.add(
    'early',
    mintCertificate({ name: 'new', issuer: ca, notBefore: new Date(Date.now() + 86_400_000) }),
  )
  const encrypted = minted.key.export({
    type: 'pkcs8',
    format: 'pem',
    cipher: 'aes-256-cbc',
    passphrase: 'x',
  }) as string
  it.each<[string, SettingsInput, string]>([
    [
      'no certificate',
      { tlsCaFile: files.write('empty.crt', 'nothing\n') },
      'empty.crt has no certificate in it',
    ],
    ['a key for a CA', { tlsCaFile: own.keyFile }, 'node.key has no certificate in it'],
    [
      'other binary data',
      { tlsCaFile: files.write('other.der', Buffer.from([0x30, 0x82, 0, 1, 0xff])) },
      'other.der cannot be read',
    ],
    [
      'the key of another',
      { tlsCertFile: own.certFile, tlsKeyFile: ended.keyFile },
      'ended.key does not belong to the certificate in',
    ],
    [
      'the wrong order',
      {
        tlsCertFile: files.write('order.crt', ca.certPem + minted.certPem),
        tlsKeyFile: own.keyFile,
      },
      'order.crt are in the wrong order: number 2',
    ],
    [
      'an encrypted key',
      { tlsCertFile: own.certFile, tlsKeyFile: files.write('locked.key', encrypted) },
      'locked.key is encrypted',
    ],
    [
      'an end in the past',
      { tlsCertFile: ended.certFile, tlsKeyFile: ended.keyFile },
      'ended.crt has expired: it was valid to',
    ],
    [
      'a beginning in the future',
      { tlsCertFile: early.certFile, tlsKeyFile: early.keyFile },
      'early.crt is not valid yet',
    ],
  ])('fail the start with a specific error if they have %s', async (_, settings, message) => {
    const node = await createNode({ monitoringEnabled: false, ...settings }, { logSink: () => {} })
    await expect(node.start()).rejects.toMatchObject({
      name: 'CertificateError',
      code: 'CERTIFICATE',
      message: expect.stringContaining(message),
    })
  })

  it("from a CA file are trusted in addition to the system's when dialling", () => {
    const program = `
      import { createRealEnv, silentLog } from ${JSON.stringify(import.meta.resolve('../../../src/core/base/index.ts'))}
      import { createSocketNetwork } from ${JSON.stringify(import.meta.resolve('../../../src/core/transport/index.ts'))}
      const network = createSocketNetwork({ env: createRealEnv({ log: silentLog }) })
      const listener = await network.listen({ protocol: 'wss', host: '127.0.0.1', port: 0, tls: ${JSON.stringify(own)} }, () => {})
      const caFile = ${JSON.stringify(files.write('private.crt', mintCertificate({ name: 'private CA', isCa: true }).certPem))}
      const connection = await network.dial(listener.url, { tls: { caFile } })
      console.log(connection.isOpen)
      process.exit(0)`
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: caFile }
    const cwd = fileURLToPath(new URL('../../..', import.meta.url))
    expect(
      execFileSync(process.execPath, ['--input-type=module', '-e', program], {
        env,
        cwd,
        encoding: 'utf8',
      }),
    ).toBe('true\n')
  })
})
