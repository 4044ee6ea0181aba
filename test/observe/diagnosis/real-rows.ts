/**
 * Realistic faults for real processes. Each row defines how the fault is injected, how it is
 * repaired, and what the first sentence of the diagnosis must say.
 */
import type { Client } from '../../../src/client-node.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import type { Plans, RealFabric } from './real-fabric.ts'

export interface FaultRow {
  readonly name: string
  readonly nodes?: Plans
  settingsOf?(name: string, urlOf: (other: string) => string): object
  /** Starts the normal workload before the fault is injected. */
  prepare?(fabric: RealFabric): Promise<unknown>
  inject(fabric: RealFabric): Promise<unknown>
  repair(fabric: RealFabric): Promise<unknown>
  /** Matches the first sentence of the diagnosis if it names the true cause. */
  readonly says: RegExp
  /** Matches the output of the suggested command if that output is helpful. */
  readonly shows: RegExp
  /** The node on whose machine the suggested command must run. By default, it can run anywhere. */
  readonly machine?: string
  /** A longer time limit than the default, for faults whose diagnostic rule waits that long. */
  readonly namedWithinSeconds?: number
}

const WEB: Plans = { 'eu-web-1': {}, 'eu-web-2': {}, 'eu-pay-1': {} }
const PAYMENTS = ['pay.card', 'pay.cash', 'pay.gift', 'pay.wire']
const HOLD: Promise<never> = new Promise(() => {})

/** Creates a queue on eu-pay-1 and keeps sending messages to it. */
async function sendTo(fabric: RealFabric, queue: string): Promise<Client> {
  const client = await fabric.client('eu-pay-1')
  await client.call('queue_create', queue)
  fabric.repeat(500, () => client.send(queue, { to: 'ada' }))
  return client
}

/**
 * Consumes a queue with `client.consume`. The consumer stops when the returned client is closed.
 */
async function consumer(fabric: RealFabric, queue: string, work: () => unknown): Promise<Client> {
  const client = await fabric.client('eu-pay-1')
  client.consume(queue, work)
  return client
}

/**
 * Builds the steps of a fault caused by a faulty consumer. The repair replaces that consumer with a
 * working one.
 */
function replaced(
  queue: string,
  work: () => unknown,
): Pick<FaultRow, 'inject' | 'prepare' | 'repair'> {
  let faulty: Client | undefined
  return {
    prepare: (fabric) => sendTo(fabric, queue),
    async inject(fabric) {
      faulty = await consumer(fabric, queue, work)
    },
    async repair(fabric) {
      await faulty?.close()
      const client = await consumer(fabric, queue, () => {})
      await client.call('queue_redrive', queue)
    },
  }
}

const certificates = new CertificateDirectory()
process.once('exit', () => certificates[Symbol.dispose]())

function certificate(days: number): Readonly<Record<string, string>> {
  const name = `days-${days}`
  const minted = mintCertificate({ name, notAfter: new Date(Date.now() + days * 86_400_000) })
  const { certFile, keyFile } = certificates.add(name, minted)
  return { tls_cert_file: certFile, tls_key_file: keyFile }
}

export const REAL_FAULTS: readonly FaultRow[] = [
  {
    name: 'consumer fails every message',
    ...replaced('mails', () => {
      throw new Error('SMTP 550 mailbox unavailable')
    }),
    says: /mails.*SMTP 550/,
    shows: /SMTP 550/,
    namedWithinSeconds: 90,
  },
  {
    name: 'consumer hangs',
    ...replaced('mails', () => HOLD),
    says: /mails.*(acknowledge|handled no message)/,
    shows: /mails/,
    namedWithinSeconds: 120,
  },
  {
    name: 'function blocks the event loop',
    async inject(fabric) {
      const client = await fabric.client('eu-web-2')
      await client.call('image.resize', 4_000)
    },
    repair: async () => {},
    says: /eu-web-2.*(blocked|image\.resize)/,
    shows: /image\.resize/,
  },
  {
    name: 'disk full',
    nodes: { ...WEB, 'eu-pay-1': { diskMegabytes: 300 } },
    prepare: (fabric) => sendTo(fabric, 'mails'),
    inject: (fabric) => takeDisk(fabric, 1_000),
    repair: (fabric) => takeDisk(fabric, 0),
    machine: 'eu-pay-1',
    says: /eu-pay-1.*(full|room)/,
    shows: /./,
  },
  {
    name: 'cluster cut off',
    nodes: {
      'eu-web-1': {},
      'eu-web-2': {},
      'us-web-1': { cluster: 'us' },
      'us-web-2': { cluster: 'us' },
    },
    inject: async (fabric) => fabric.cut(),
    repair: async (fabric) => fabric.mend(),
    says: /[Cc]luster us.*(reach|cut off|network)/,
    shows: /us/,
  },
  {
    name: 'node killed',
    prepare: (fabric) => sendTo(fabric, 'mails'),
    inject: (fabric) => fabric.end('eu-pay-1'),
    repair: (fabric) => fabric.start('eu-pay-1'),
    says: /eu-pay-1.*has been down/,
    shows: /vanished/,
  },
  {
    // No single function accounts for half of the failures, which keep the error rate high for
    // minutes.
    name: 'only node with several functions is killed',
    nodes: { ...WEB, 'eu-pay-1': { functions: PAYMENTS } },
    async prepare(fabric) {
      const client = await fabric.client('eu-web-2')
      for (const name of PAYMENTS) fabric.repeat(300, () => client.call(name))
    },
    inject: (fabric) => fabric.end('eu-pay-1'),
    repair: (fabric) => fabric.start('eu-pay-1'),
    says: /eu-pay-1.*has been down/,
    shows: /vanished/,
  },
  {
    name: 'node frozen',
    inject: async (fabric) => fabric.process('eu-pay-1').kill('SIGSTOP'),
    repair: async (fabric) => fabric.process('eu-pay-1').kill('SIGCONT'),
    says: /eu-pay-1.*(stopped|blocked|frozen|does not answer)/,
    shows: /eu-pay-1|ws:/,
  },
  {
    name: 'member of the group lost',
    settingsOf: (_, urlOf) => ({ coordination_members: Object.keys(WEB).map(urlOf) }),
    inject: (fabric) => fabric.end('eu-pay-1'),
    repair: (fabric) => fabric.start('eu-pay-1'),
    says: /eu-pay-1.*has been down/,
    shows: /vanished/,
  },
  {
    name: 'certificate ends tomorrow',
    inject: (fabric) => restart(fabric, 'eu-pay-1', { settings: certificate(1) }),
    repair: (fabric) => restart(fabric, 'eu-pay-1', { settings: certificate(365) }),
    says: /certificate.*eu-pay-1|eu-pay-1.*certificate/,
    shows: /./,
  },
  {
    name: 'clock 3 min ahead',
    inject: (fabric) => restart(fabric, 'eu-pay-1', { clockSeconds: 180 }),
    repair: (fabric) => restart(fabric, 'eu-pay-1'),
    says: /clock of.*eu-pay-1/,
    shows: /./,
  },
  {
    name: 'leaking process',
    nodes: { ...WEB, 'eu-pay-1': { flags: ['--max-old-space-size=200'] } },
    async inject(fabric) {
      const client = await fabric.client('eu-pay-1')
      await client.call('keep.pages', 8)
    },
    async repair(fabric) {
      await fabric.end('eu-pay-1')
      await fabric.start('eu-pay-1')
    },
    says: /eu-pay-1.*memory/,
    namedWithinSeconds: 180,
    shows: /./,
  },
  {
    name: 'two nodes with one name',
    inject: (fabric) => restart(fabric, 'eu-pay-1', { settings: { name: 'eu-web-2' } }),
    repair: (fabric) => restart(fabric, 'eu-pay-1'),
    says: /eu-web-2/,
    shows: /./,
  },
  {
    name: 'nodes of two releases',
    inject: (fabric) => restart(fabric, 'eu-pay-1', { release: '0.8.0' }),
    repair: (fabric) => restart(fabric, 'eu-pay-1'),
    says: /release|version/,
    shows: /./,
  },
  {
    name: 'version that nobody has',
    async inject(fabric) {
      const client = await fabric.client('eu-web-2')
      const ask = () => client.callWith({ versionConstraint: '>=9' }, 'shop.price')
      for (let times = 0; times < 4; times++) await ask().catch(() => {})
    },
    repair: async () => {},
    says: /shop\.price.*version/,
    shows: /does not satisfy/,
  },
  {
    name: 'queue loses its last consumer',
    async prepare(fabric) {
      await sendTo(fabric, 'mails')
      lastConsumer = await consumer(fabric, 'mails', () => {})
    },
    inject: async () => lastConsumer?.close(),
    repair: (fabric) => consumer(fabric, 'mails', () => {}),
    says: /mails/,
    shows: /mails/,
    namedWithinSeconds: 90,
  },
  {
    name: 'queue that never had a consumer',
    inject: (fabric) => sendTo(fabric, 'mails'),
    repair: (fabric) => consumer(fabric, 'mails', () => {}),
    says: /mails/,
    shows: /mails/,
    namedWithinSeconds: 120,
  },
  {
    name: 'wrong token of a node',
    settingsOf: () => ({ peer_auth_token: 'right', peer_auth_tokens: { nodes: 'right' } }),
    inject: (fabric) => restart(fabric, 'eu-pay-1', { settings: { peer_auth_token: 'wrong' } }),
    repair: (fabric) => restart(fabric, 'eu-pay-1'),
    says: /eu-pay-1.*(token|credential|refuse)|(token|credential|refuse).*eu-pay-1/,
    shows: /./,
  },
]

let lastConsumer: Client | undefined

async function restart(
  fabric: RealFabric,
  name: string,
  plan?: Parameters<RealFabric['start']>[1],
): Promise<void> {
  await fabric.end(name, 'SIGTERM')
  await fabric.start(name, plan)
}

/**
 * Takes up space on the disk of eu-pay-1.
 * @param megabytes The amount to take. 0 frees all space that was taken.
 */
async function takeDisk(fabric: RealFabric, megabytes: number): Promise<void> {
  const client = await fabric.client('eu-pay-1')
  await client.call('disk.take', `${fabric.folder('eu-pay-1')}/others`, megabytes)
}
