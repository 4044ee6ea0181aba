import { X509Certificate } from 'node:crypto'
import { afterAll, expect, it } from 'vitest'
import type { TransportContext } from '../../../src/core/transport/context.ts'
import { OwnCertificate } from '../../../src/core/transport/security/own-certificate.ts'
import { watchCertificates } from '../../../src/core/transport/security/tls.ts'
import { recordedEnv } from './environment.ts'
import { CertificateDirectory, mintCertificate } from './mint-certificate.ts'

const files = new CertificateDirectory()
afterAll(() => files[Symbol.dispose]())

it('a certificate that is not valid yet is reported once, and used as soon as it becomes valid', async () => {
  const env = recordedEnv()
  const ca = mintCertificate({ name: 'test CA', isCa: true })
  const own = files.add('own', mintCertificate({ name: 'old', issuer: ca }))
  const shown: string[] = []
  const context = { env, log: env.log } as unknown as TransportContext
  const watched = watchCertificates(
    context,
    own,
    ({ cert }) => shown.push(new X509Certificate(String(cert)).subject),
    10,
  )
  try {
    // Certificate times are in whole seconds.
    const notBefore = new Date(Math.ceil(Date.now() / 1000 + 1) * 1000)
    await watched.reload()
    files.add('own', mintCertificate({ name: 'new', issuer: ca, notBefore }))
    await expect.poll(() => shown).toEqual(['CN=old', 'CN=new'])
    expect(Date.now()).toBeGreaterThanOrEqual(notBefore.getTime())
    expect(env.lines.filter((line) => line.includes('not reloaded')).length).toBeLessThanOrEqual(2)
  } finally {
    watched.stop()
  }
})

it('a certificate that expires soon is reported once, until a renewed one is in use', async () => {
  const env = recordedEnv()
  const ca = mintCertificate({ name: 'test CA', isCa: true })
  const notAfter = new Date(Date.now() + 3 * 86_400_000)
  const own = files.add('ending', mintCertificate({ name: 'old', issuer: ca, notAfter }))
  const context = { env, log: env.log } as unknown as TransportContext
  const watched = watchCertificates(context, own, () => {}, 3_600_000)
  try {
    await watched.reload()
    await watched.reload()
    const warnings = () => env.lines.filter((line) => line.includes('expires at'))
    expect(warnings()).toHaveLength(1)
    files.add('ending', mintCertificate({ name: 'new', issuer: ca }))
    await watched.reload()
    expect(warnings()).toHaveLength(1)
  } finally {
    watched.stop()
  }
})

it('the reported expiry is that of the certificate file, and that of a renewed certificate once it matches its key', async () => {
  const ca = mintCertificate({ name: 'test CA', isCa: true })
  const days = (count: number) => new Date((Math.floor(Date.now() / 1000) + count * 86_400) * 1000)
  const certificate = (notAfter: Date) => mintCertificate({ name: 'own', issuer: ca, notAfter })
  const first = days(3)
  const own = files.add('shown', certificate(first))
  let look = (): void => {}
  const timers = {
    after: () => () => {},
    every(_ms: number, task: () => void) {
      look = task
      return () => {}
    },
  }
  const shown = new OwnCertificate({ timers }, own)
  await expect.poll(() => shown.endsAt).toBe(first.getTime() / 1000)
  const renewed = days(90)
  files.add('shown', certificate(renewed))
  look()
  await expect.poll(() => shown.endsAt).toBe(renewed.getTime() / 1000)
  shown.stop()
})
