/**
 * Tests `stopOnSignals` with a framework, with other signal handlers, and with parts that fail or
 * hang.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { STEPS_IN_ORDER, startProgram, stopDuringWork } from './stopping-program.ts'

describe('stopOnSignals', () => {
  it('closes earlier Fastify plugins after the node', async () => {
    const program = await stopDuringWork('fastify')

    expect(await program.ended).toEqual([0, null])
    expect(program.steps().filter((step) => step !== 'plugin closed')).toEqual(STEPS_IN_ORDER)
    expect(program.steps().indexOf('plugin closed')).toBeGreaterThan(
      program.steps().indexOf('clients'),
    )
  })

  it('lets a running call finish before it closes the clients and cleans up', async () => {
    const program = await startProgram('calling')
    program.signal()
    await program.printed('workers')
    program.goOn()

    expect(await program.ended).toEqual([0, null])
    expect(program.steps().slice(2)).toEqual([
      'transfer ended with a call',
      'clients',
      'cleanup with 0 listeners',
    ])
  })

  it('exits a process even if it was not given the other parts of that process', async () => {
    const program = await startProgram('bare')

    program.signal()

    expect(await program.ended).toEqual([0, null])
  })

  it('lets an application that has listed no parts finish its work', async () => {
    const program = await startProgram('work', 'unlisted.ts')

    program.signal()
    await expect.poll(program.log).toContain('list its parts in the options')
    program.goOn()

    expect(await program.ended).toEqual([0, null])
    expect(program.steps()).toEqual(['work ended'])
  })

  it('waits for the work that such an application does in an interval', async () => {
    const program = await startProgram('interval', 'unlisted.ts')

    program.signal()
    await expect.poll(program.log).toContain('list its parts in the options')
    program.goOn()

    expect(await program.ended).toEqual([0, null])
    expect(program.steps()).toEqual(['work ended', 'flushed'])
  })

  it.each([
    ['SIGTERM', 0],
    ['SIGHUP', 129],
  ] as const)(
    'lets a request of a server that it was not given finish after %s',
    async (signal, code) => {
      const program = await startProgram('request', 'unlisted.ts')
      const answer = fetch(program.url).then((response) => response.text())
      await program.printed('request began')

      program.signal(signal)
      // The request lasts longer than the second for which the process lingers after its node.
      await sleep(2_500)
      program.goOn()

      expect(await answer).toBe('answered')
      expect(await program.ended).toEqual([code, null])
    },
  )

  it('keeps the program running when systemd reloads it', async () => {
    const program = await startProgram('server', 'unlisted.ts', { INVOCATION_ID: '1' })

    program.signal('SIGHUP')
    await expect.poll(program.log).toContain('SIGHUP is ignored')
    program.signal()

    expect(await program.ended).toEqual([0, null])
  })

  it('does not wait for such an application if a server keeps it alive', async () => {
    const program = await startProgram('server', 'unlisted.ts')

    program.signal()

    expect(await program.ended).toEqual([0, null])
    expect(program.log()).not.toContain('list its parts')
  })

  it.each([
    ['plain', [null, 'SIGTERM']],
    ['handled', [143, null]],
  ])('exits the process on the second signal: %s', async (variant, end) => {
    const program = await startProgram(variant)
    const answer = fetch(program.url).catch(() => 'cut')
    await program.printed('request began')

    program.signal()
    await program.printed('servers')
    program.signal()

    expect(await program.ended).toEqual(end)
    expect(await answer).toBe('cut')
  })

  it('continues after a failed step, and exits with code 1', async () => {
    const program = await startProgram('failing')

    program.signal()

    expect(await program.ended).toEqual([1, null])
    expect(program.steps()).toContain('cleanup with 0 listeners')
    expect(program.log()).toMatch(/workers\[2] failed.*jammed/s)
  })

  it('continues after a hung request, and exits at the time limit', async () => {
    const program = await startProgram('short')
    const answer = fetch(program.url).catch(() => 'cut')
    await program.printed('request began')

    program.signal()

    expect(await program.ended).toEqual([1, null])
    expect(await answer).toBe('cut')
    expect(program.log()).toMatch(
      /the servers have not ended.*did not end within the timeoutMs of 1.0 s/s,
    )
  })
})
