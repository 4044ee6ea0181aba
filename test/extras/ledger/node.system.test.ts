/**
 * Tests the ledger of a node: it survives restarts, others can read and verify it, and it is
 * rejected once it has been tampered with.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { RawJson } from '../../../src/core/wire/index.ts'
import {
  createSigner,
  createTransaction,
  dataOf,
  type NodeLedger,
  signTransaction,
  transactionJson,
  verifyLedger,
} from '../../../src/ledger.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'

// Each test continues with the file that the previous one left behind.
describe('a node with a ledger', { shuffle: false }, () => {
  let folder: string
  let file: string
  let running: MonitoredNode | undefined

  beforeAll(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'mpreg-ledger-'))
    file = path.join(folder, 'ledger.sqlite')
  })
  afterEach(async () => {
    await running?.stop()
    running = undefined
  })
  afterAll(() => {
    endLeftovers()
    rmSync(folder, { recursive: true, force: true })
  })

  async function start(settings: object = {}): Promise<NodeLedger> {
    running = await startMonitored({
      name: 'oak',
      enableLedger: true,
      persistenceConfig: { mode: 'sqlite', dataDir: folder },
      ...settings,
    })
    return running.node.ledger as NodeLedger
  }

  it('restores its records, key and votes after a restart', async () => {
    const rules = {
      id: 'crew',
      name: 'Crew',
      description: 'Decides',
      config: { proposal_deposit: 0 },
    }
    const ledger = await start()
    await Promise.all([1, 2, 3].map((order) => ledger.record({ order })))
    await ledger.govern(rules).addMember({ member_id: 'ada', voting_power: 5 })
    const { publicKey } = ledger.signer
    const summary = ledger.chain.summary()
    await running?.stop()
    const again = await start({ name: 'another name' })
    expect([again.chain.summary(), again.signer.publicKey]).toEqual([summary, publicKey])
    expect(again.govern(rules).dao.members.get('ada')?.voting_power).toBe(5)
  })

  it('accepts only transactions that applications have signed', async () => {
    const ledger = await start()
    await using client = await connect((running as MonitoredNode).node.url)
    const signer = createSigner('07'.repeat(32))
    // The timestamp is a whole second, which would arrive as an integer if it were sent as a
    // number.
    const made = createTransaction({
      sender: 'ada',
      receiver: 'kasse',
      timestamp: 1_700_000_000,
      data: { paid: 17 },
    })
    const { height } = (await client.call(
      'ledger_submit',
      new RawJson(transactionJson(signTransaction(made, signer))),
    )) as {
      height: number
    }
    expect(ledger.chain.at(height)?.transactions[0]).toMatchObject({
      sender: 'ada',
      hash: made.hash,
    })
    await expect(client.call('ledger_submit', new RawJson(transactionJson(made)))).rejects.toThrow(
      'it is not signed, but a signature is required',
    )
    const { body } = await (running as MonitoredNode).json('/systems/ledger')
    expect(body.snapshot).toMatchObject({ height, refused: 1 })
    const metrics = await (await (running as MonitoredNode).get('/metrics/prometheus')).text()
    expect(metrics).toContain(`mpreg_ledger_height ${height}\n`)
    expect(metrics).toContain('mpreg_ledger_refusals_total 1\n')
  })

  it('counts only the votes of its own organisations, whatever others record about them', async () => {
    const rules = {
      id: 'council',
      name: 'Council',
      description: 'Decides',
      config: { proposal_deposit: 0 },
    }
    const ledger = await start()
    const votes = ledger.govern(rules)
    for (const member_id of ['ada', 'bo']) await votes.addMember({ member_id, voting_power: 1 })
    const { proposal_id } = await votes.propose('ada', { title: 'Paint', description: 'Blue' })
    await votes.vote('ada', proposal_id, 'against')
    await using client = await connect((running as MonitoredNode).node.url)
    const signer = createSigner('07'.repeat(32))
    const submit = (data: object, sender = 'bo') =>
      client.call(
        'ledger_submit',
        new RawJson(
          transactionJson(
            signTransaction(createTransaction({ sender, receiver: 'council', data }), signer),
          ),
        ),
      )
    await submit({
      action: 'cast_vote',
      dao_id: 'council',
      proposal_id,
      vote_choice: 'for',
      voting_power: 1_000,
      reason: '',
    })
    await submit({ action: 'create_proposal' })
    await expect(submit({}, 'x'.repeat(1_001))).rejects.toThrow(
      'a name in a record may have up to 1000 characters, not 1001',
    )
    await running?.stop()
    const again = (await start()).govern(rules).dao
    expect([again.result(proposal_id), again.proposals.size]).toEqual([
      expect.objectContaining({ votes_for: 0, votes_against: 1 }),
      1,
    ])
  })

  it('can be read and verified from the command line, through the node or from its file', async () => {
    const ledger = await start()
    const { block_hash: hash, height } = await ledger.record({ order: 4 })
    const { node, url } = running as MonitoredNode
    const env = { MPREG_URL: node.url, MPREG_MONITORING_URL: url }
    for (const place of [[], [file]]) {
      const verified = await mpreg(['ledger', 'verify', ...place, '--expect', hash], env)
      expect(verified).toMatchObject({
        code: 0,
        stdout: expect.stringContaining(`is sound: ${height + 1} blocks`),
      })
      const shown = await mpreg(['ledger', 'show', ...place, '--last', '2'], env)
      expect(shown).toMatchObject({ code: 0, stdout: expect.stringContaining(hash.slice(0, 16)) })
      // The hash is shortened as in lists, and the values are in upper case, as a user might have
      // noted them.
      const short = [
        '--expect',
        hash.slice(0, 16).toUpperCase(),
        '--key',
        `${node.url}=${ledger.signer.publicKey.toUpperCase()}`,
      ]
      expect(await mpreg(['ledger', 'verify', ...place, ...short], env)).toMatchObject({ code: 0 })
    }
    expect(await mpreg(['ledger', 'verify', file, '--expect', ''])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('Expected 16 to 64 hex digits.'),
    })
    const copy = path.join(folder, 'copy.sqlite')
    expect(await mpreg(['storage', 'backup', copy, '--from', file])).toMatchObject({ code: 0 })
    expect(await verifyLedger(copy, { expected: hash })).toMatchObject({ blocks: height + 1 })
    const wrongKey = await mpreg([
      'ledger',
      'verify',
      file,
      '--key',
      `${node.url}=${'11'.repeat(32)}`,
    ])
    expect(wrongKey).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(
        /^Invalid block at height \d+: transaction .* is signed with the key/,
      ),
    })
    const explained = await mpreg(['explain', 'block', `${height}`], env)
    expect(explained).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(`block ${height}: sound`),
    })
    expect((await mpreg(['explain', 'block', hash.slice(0, 16)], env)).stdout).toContain(': sound')
    expect((await mpreg(['explain', 'block', '9999'], env)).stdout).toContain('block 9999: unknown')
  })

  it('shows the latest blocks, even if they do not fit into one answer of the node', async () => {
    const ledger = await start()
    await Promise.all(Array.from({ length: 120 }, (_, order) => ledger.record({ order })))
    const { node } = running as MonitoredNode
    const shown = await mpreg(['ledger', 'show', '--last', '110', '--format', 'json'], {
      MPREG_URL: node.url,
    })
    const heights = (JSON.parse(shown.stdout) as { blocks: { height: number }[] }).blocks.map(
      ({ height }) => height,
    )
    expect([heights.length, heights.at(-1)]).toEqual([110, ledger.chain.height])
  })

  it('does not start if the ledger was tampered with, and names the block', async () => {
    const db = new DatabaseSync(file)
    db.exec(
      `UPDATE blocks SET block_json = replace(block_json, '"difficulty": 1', '"difficulty": 9') WHERE height = 2`,
    )
    const message = 'Invalid block at height 2: it has the header hash'
    await expect(start()).rejects.toThrow(message)
    await expect(verifyLedger(file)).rejects.toThrow(message)
    expect(await mpreg(['ledger', 'verify', file])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(message),
    })
    db.exec(
      `UPDATE blocks SET block_json = replace(block_json, '"difficulty": 9', '"difficulty": 1') WHERE height = 2`,
    )
    db.close()
    expect((await start()).chain.height).toBeGreaterThan(2)
  })

  it.each([{ persistenceConfig: { mode: 'memory' } }, { persistenceConfig: null }])(
    'keeps the ledger in memory with %j',
    async (settings) => {
      const ledger = await start(settings)
      const { transactions } = await ledger.record({ when: new Date(0) })
      expect(transactions.map(dataOf)).toEqual([{ when: '1970-01-01T00:00:00.000Z' }])
      await expect(ledger.record('x'.repeat(2 ** 20))).rejects.toThrow(
        'a record may have up to 1048576 bytes, not 1048578',
      )
      expect(ledger.chain.height).toBe(1)
    },
  )
})
