/** Tests the audit log on real nodes, through the command line and across a restart. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { openRecordFiles } from '../../../src/core/storage/index.ts'
import { RawJson } from '../../../src/core/wire/index.ts'
import {
  createSigner,
  createTransaction,
  signTransaction,
  transactionJson,
} from '../../../src/ledger.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'
const folder = mkdtempSync(join(tmpdir(), 'mpreg-audit-'))
const running: { stop(): Promise<unknown> }[] = []

afterEach(async () => {
  for (const one of running.splice(0).reverse()) await one.stop()
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

async function start(name: string, settings: SettingsInput = {}): Promise<MonitoredNode> {
  const one = await startMonitored({
    ...{
      name,
      mgmtEnabled: true,
      monitoringToken: TOKEN,
      monitoringReadToken: 'readers',
      enableDefaultQueue: true,
    },
    persistenceConfig: { mode: 'sqlite', dataDir: join(folder, name) },
    ...settings,
  })
  running.push(one)
  return one
}

const as = (token: string, body?: object): RequestInit => ({
  ...(body !== undefined && { method: 'POST', body: JSON.stringify(body) }),
  headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
})
const audit = (at: MonitoredNode, ...args: readonly string[]) =>
  mpreg(['audit', ...args, '--url', at.url], { MPREG_MONITORING_TOKEN: TOKEN })

async function textsAt(one: MonitoredNode): Promise<string[]> {
  const { body } = await one.json('/mgmt/v1/audit', as(TOKEN))
  return body.records.map(({ actor, text }: { actor: string; text: string }) => `${actor}: ${text}`)
}

describe('the audit log', () => {
  it('can be listed on any node of the cluster, includes refused attempts, and survives a restart', async () => {
    const oak = await start('oak')
    const elm = await start('elm', { peers: [oak.node.url] })
    await vi.waitFor(
      async () => expect((await elm.json('/mgmt/v1/nodes', as(TOKEN))).body.nodes).toHaveLength(2),
      { timeout: 60_000 },
    )
    const client = await connect({ url: oak.node.url })
    running.push({ stop: async () => client.close() })
    await client.call('queue_create', 'work')
    await client.call('queue_pause', 'work')
    await client.call('namespace_policy_apply', { rules: [{ namespace: 'shop' }], actor: 'ada' })
    await client.call('namespace_policy_apply', { rules: [{ namespace: 7 }], actor: 'ada' })
    await expect(client.call('queue_purge', 'wrok')).rejects.toThrow()
    expect((await oak.json('/mgmt/v1/node/oak/drain', as('readers', {}))).status).toBe(403)
    expect(() => oak.node.reloadRouting('fabric_route_policy = 7', 'toml')).toThrow()
    await vi.waitFor(async () => expect(await textsAt(elm)).toHaveLength(6), { timeout: 60_000 })
    const listed = await textsAt(elm)
    expect(listed.toReversed()).toEqual([
      expect.stringMatching(/^127\.0\.0\.1.*: queue work was paused on ws:.*$/),
      'ada (name not proved): the list of namespace rules was replaced by one of 1',
      expect.stringMatching(
        /^ada \(name not proved\): the list of namespace rules was not replaced by one of 1: ./,
      ),
      expect.stringMatching(/: queue wrok was not emptied: Queue wrok does not exist/),
      expect.stringMatching(/^monitoring_read_token: oak was not drained: ./),
      expect.stringMatching(/^this node: Routing settings were not applied: ./),
    ])
    expect((await elm.json('/mgmt/v1/audit', as('readers'))).status).toBe(403)

    const shown = await audit(elm, 'list', '--text', 'paused')
    expect(shown).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('mpreg queue resume work'),
    })
    expect(shown.stdout).not.toContain('drained')
    expect(
      (await audit(elm, 'tail', '--last', '600', '--count', '2')).stdout.split('\n'),
    ).toHaveLength(3)

    await client.close()
    await oak.stop()
    const again = await start('oak')
    expect(await textsAt(again)).toEqual(listed)
    const { body } = await again.json('/mgmt/v1/events/history', as(TOKEN))
    expect(body.changes.filter(({ type }: { type: string }) => type === 'audit')).toHaveLength(6)
  })

  it('cannot be modified undetected, and the command names the modified record', async () => {
    const ash = await start('ash')
    const client = await connect({ url: ash.node.url })
    running.push({ stop: async () => client.close() })
    for (const queue of ['a', 'b']) {
      await client.call('queue_create', queue)
      await client.call('queue_pause', queue)
    }
    const state = join(folder, 'ash')
    expect(await mpreg(['audit', 'verify', state])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('2 records'),
    })
    const [name = ''] = readdirSync(join(state, 'audit')).filter((one) => one.endsWith('.jsonl'))
    const file = join(state, 'audit', name)
    writeFileSync(file, readFileSync(file, 'utf8').replace('queue a was', 'queue c was'))
    expect(await mpreg(['audit', 'verify', state])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining(`${name}, line 1: this record was changed`),
    })
  })

  it('includes shared settings and locks when people change or take them, but not when applications do', async () => {
    const [port = 0] = await freePorts(1)
    const ivy = await start('ivy', { port, coordinationMembers: [`ws://127.0.0.1:${port}`] })
    const client = await connect({ url: ivy.node.url })
    running.push({ stop: async () => client.close() })
    await client.coordination.set('shop/limit', 1)
    await (await client.coordination.lock('nightly')).release()
    const env = { MPREG_URL: ivy.node.url }
    expect(await mpreg(['kv', 'set', 'shop/limit', '2'], env)).toMatchObject({ code: 0 })
    expect(await mpreg(['kv', 'delete', 'shop/limit', '--revision', '1'], env)).toMatchObject({
      code: 1,
    })
    expect(await mpreg(['lock', 'nightly', '--', 'sh', '-c', ':'], env)).toMatchObject({ code: 0 })
    expect((await textsAt(ivy)).toReversed()).toEqual([
      expect.stringMatching(/ on .+: the shared setting shop\/limit was set$/),
      expect.stringMatching(
        / on .+: the shared setting shop\/limit was not deleted: it has been changed/,
      ),
      expect.stringMatching(/^sh on .+: lock nightly was taken$/),
    ])
  })

  it('is sealed by the ledger, so that one record can be proved without the others', async () => {
    const state = join(folder, 'yew')
    const files = await openRecordFiles(join(state, 'audit'))
    const yesterday = Date.now() / 1000 - 86_400
    for (const text of ['a was drained', 'b was drained', 'a works again']) {
      await files.append({ id: text, at: yesterday, actor: 'ada', address: '', text, subjects: [] })
    }
    await files.close()
    const early = await mpreg(['audit', 'prove', '2', state])
    expect(early).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^The ledger has not sealed record 2/),
    })
    const yew = await start('yew', { enableLedger: true })
    await vi.waitFor(() => expect(yew.node.ledger?.chain.height).toBe(1), { timeout: 60_000 })
    const proof = await mpreg(['audit', 'prove', '2', state])
    expect(proof).toMatchObject({ code: 0, stdout: expect.not.stringContaining('a works again') })
    const file = join(folder, 'proof.json')
    const checked = async (text: string) => {
      writeFileSync(file, text)
      return mpreg(['audit', 'check', file])
    }
    expect(await checked(proof.stdout)).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /ada {2}b was drained\n.*block 1 .*signed by ws:\/\/[\s\S]*--expect [0-9a-f]{64}/,
      ),
    })
    for (const [part, other] of [
      ['b was drained', 'c was drained'],
      ['"leaf_index": 1', '"leaf_index": 0'],
      ['"merkle_root": "', '"merkle_root": "0'],
    ] as const) {
      expect(await checked(proof.stdout.replace(part, other)), part).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/^This proof is invalid: /),
      })
    }
    for (const odd of [
      'null',
      '[]',
      JSON.stringify({ ...JSON.parse(proof.stdout), proof: undefined }),
    ]) {
      expect(await checked(odd), odd).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/^This proof is invalid: /),
      })
    }
    expect(await mpreg(['audit', 'prove', '9', state])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('There is no record 9'),
    })

    // Other senders may record something that looks like a seal, but not in the name of the node.
    const client = await connect({ url: yew.node.url })
    running.push({ stop: async () => client.close() })
    const submit = (sender: string) => {
      const made = createTransaction({
        sender,
        receiver: 'yew',
        data: { sealed_records: [1, 99], merkle_root: '00' },
      })
      return client.call(
        'ledger_submit',
        new RawJson(transactionJson(signTransaction(made, createSigner('07'.repeat(32))))),
      )
    }
    await expect(submit(yew.node.url)).rejects.toThrow('which signs its own records')
    await submit('a program')
    expect(await mpreg(['audit', 'prove', '3', state])).toMatchObject({ code: 0 })
  })

  it('resumes once the node can write again, and is reported as a problem until then', async () => {
    const state = join(folder, 'fir')
    mkdirSync(state)
    writeFileSync(join(state, 'audit'), '')
    const fir = await start('fir')
    const client = await connect({ url: fir.node.url })
    running.push({ stop: async () => client.close() })
    await client.call('queue_create', 'work')
    await client.call('queue_pause', 'work')
    const facts = async () => (await fir.json('/diagnosis', as(TOKEN))).body.diagnosis.audit
    expect(await facts()).toMatchObject({
      path: join(state, 'audit'),
      error: expect.stringContaining('EEXIST'),
    })
    rmSync(join(state, 'audit'))
    await client.call('queue_resume', 'work')
    expect(await facts()).toEqual({ path: join(state, 'audit') })
    expect(await mpreg(['audit', 'verify', state])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('1 record,'),
    })
  })

  it('is kept in memory and in the log if the node has no storage', async () => {
    const elm = await start('elm', { persistenceConfig: null })
    const client = await connect({ url: elm.node.url })
    running.push({ stop: async () => client.close() })
    await client.call('queue_create', 'work')
    await client.call('queue_pause', 'work')
    expect(await textsAt(elm)).toEqual([expect.stringContaining('queue work was paused')])
  })
})
