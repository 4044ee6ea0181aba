import { io } from 'socket.io-client'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/client-node.ts'
import { expectSameOutput, startBridge } from './migration.ts'
import { PageProject } from './page-project.ts'

const PAGES = ['docs/build/from-socket-io.md', 'docs/reference/bridges.md']
const project = await PageProject.open(PAGES, [3000])
const address = `127.0.0.1:${project.port(3000)}`

afterAll(() => project.close())

describe('migrating from Socket.IO', () => {
  it('the sample prints the same output on both systems', () =>
    expectSameOutput(project, 'socket-io.mts'))

  it('old and new browser clients share a room and a port, and receive each message once', async () => {
    await startBridge(project, 'socket-io-bridge.mts')
    const heard = { old: [] as unknown[], new: [] as unknown[] }
    await using newPage = await connect({ url: `ws://${address}/mpreg`, authToken: 'public' })
    await newPage.subscribe('rooms.lobby', ({ payload }) => void heard.new.push(payload))
    const oldPage = io(`http://${address}`, { transports: ['websocket'] })
    onTestFinished(() => void oldPage.close())
    oldPage.on('said', (text) => heard.old.push(text))

    oldPage.emit('join', 'lobby').emit('say', '#', 'to no room').emit('say', 'lobby', 'old')
    await expect.poll(() => heard.new).toEqual(['old'])
    await newPage.call('say', 'lobby', 'new')

    await expect.poll(() => heard).toEqual({ old: ['old', 'new'], new: ['old', 'new'] })
  })
})
