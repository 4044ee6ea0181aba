/** Runs the script of the deploy guide. The cases that take minutes are in the long test. */
import { describe, expect, it } from 'vitest'
import { freePorts } from '../../src/tools/testing/index.ts'
import { mpreg } from '../support/run-mpreg.ts'
import { deployedApp } from './deployed-app.ts'

describe('the script of the deploy guide', () => {
  it('deploys nothing if the workflows cannot be checked', async () => {
    const { deploy, rolledOut } = await deployedApp(1)
    const { code, stderr } = await deploy('r2 r1', 'throw new Error("broken")')
    expect(stderr).toContain('Error: broken')
    expect(code).toBe(3)
    expect(rolledOut).toEqual(['r1'])
  })

  it('does not roll back because of a wrong argument', async () => {
    const { deploy, rolledOut } = await deployedApp(1)
    expect((await deploy('r2 r1 --wait 1h')).code).toBe(2)
    expect(rolledOut).toEqual(['r1', 'r2'])
  })

  it('rolls nothing back after a first deploy', async () => {
    const { deploy, rolledOut } = await deployedApp(1)
    expect((await deploy("absent '' --wait 1")).code).toBe(1)
    expect(rolledOut).toEqual(['r1', 'absent'])
  })

  it('rolls back a release that never comes up', async () => {
    const { deploy, rolledOut } = await deployedApp(1)
    const { code, stderr, stdout } = await deploy('absent r1 --wait 1')
    expect(stdout, stderr).toContain('bad: Release absent has not started. The nodes run r1.')
    expect(code).toBe(1)
    expect(rolledOut).toEqual(['r1', 'absent', 'r1'])
  })
})

describe('mpreg release check', () => {
  it('says that it could not check if no node answers, also as JSON', async () => {
    const [port] = await freePorts(1)
    const url = `http://127.0.0.1:${port}`
    const words = ['release', 'check', 'r2', '--url', url, '--wait', '1', '--json']
    const { code, stdout } = await mpreg(words)
    expect(JSON.parse(stdout)).toMatchObject({ verdict: 'could_not_check', check: null })
    expect(code).toBe(3)
  })

  it('refuses a time limit that the history does not cover', async () => {
    expect((await mpreg(['release', 'check', 'r2', '--wait', '2h'])).code).toBe(2)
  })
})
