import { expect, it } from 'vitest'
import { ConnectionLostError, connect } from '../../../src/client-node.ts'
import { killUnderLoad } from './killed-process.ts'
import { isAlive, RunningMachine } from './running-machine.ts'

it('a machine loses only the calls that a killed process was running, restarts that process, and shuts down cleanly', async () => {
  const machine = await new RunningMachine({ monitoringEnabled: false }).served(2)
  await using client = await connect({ url: machine.url })
  const entry = (await client.call('pid')) as number

  const errors = await killUnderLoad(machine, client, entry)

  for (const error of errors) expect(error).toBeInstanceOf(ConnectionLostError)
  await machine.served(3)
  expect(machine.command.stderr).toContain('ended with signal SIGKILL; it starts again')
  await client.close()
  machine.command.process.kill('SIGTERM')
  const { code, stdout } = await machine.command.finished
  expect(code).toBe(0)
  expect(stdout.match(/^cleaned up/gm)).toHaveLength(2)
  expect(machine.pids.filter(isAlive)).toEqual([])
})
