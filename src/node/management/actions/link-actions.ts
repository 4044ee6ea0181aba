/** Operator actions on a node's links and announcements. */
import { Type } from 'typebox'
import { type ActionOutcome, actionsOn, NeededError } from '../../../cluster/contract/index.ts'
import { counted, maskCredentials } from '../../../core/base/index.ts'
import { resolveNode } from '../nodes/find-node.ts'
import type { NodeControl } from './node-control.ts'

/** The delay before the links close, because the response to the caller may travel over them. */
const DETACH_MS = 1_000
const URL_LENGTH_MAX = 2_048
/** Maximum number of links listed in a refusal. */
const LINKS_NAMED = 5

const action = actionsOn<NodeControl>('node')

export const linkActions = [
  action({
    name: 'detach',
    title: 'Detach',
    description:
      'Remove a running node from the fabric. It announces its departure, closes its links, and opens no new ones until it is attached or restarted',
    done: 'detached',
    permission: 'administer',
    undoneBy: 'attach',
    takesNodeOut: true,
    endsWithProcess: true,
    isRare: true,
    preview({ running }, { name }) {
      const { fabric, nodeId } = running
      if (fabric.isDetached) return `${name} is detached already`
      const entries = fabric.catalog.entriesOf(nodeId).length
      return `${name} closes its links to ${counted(linksOf(running).length, 'node')}, which cannot reach its ${counted(entries, 'announced thing')} any more`
    },
    run({ monitoringUrl, running }, { name }): ActionOutcome {
      const { fabric } = running
      if (fabric.isDetached) return { status: 'unchanged', summary: `${name} is detached already` }
      const links = linksOf(running).length
      fabric.detach(DETACH_MS)
      const url = monitoringUrl()
      return {
        status: 'accepted',
        summary: `${name} leaves the fabric, and closes its links to ${counted(links, 'node')}. Only its own monitoring service reaches it then${url === null ? '' : `: ${url}`}`,
        details: { links },
        undo: { action: 'attach', ...(url !== null && { url }) },
      }
    },
  }),
  action({
    name: 'attach',
    title: 'Attach',
    description: 'Let a detached node open links again. Restarting the node has the same effect',
    done: 'attached',
    permission: 'operate',
    endsWithProcess: true,
    isRare: true,
    preview: ({ running: { fabric } }, { name }) =>
      fabric.isDetached ? `${name} links to other nodes again` : `${name} is attached already`,
    run({ running: { fabric } }, { name }): ActionOutcome {
      if (!fabric.isDetached) return { status: 'unchanged', summary: `${name} is attached already` }
      fabric.attach()
      return { status: 'accepted', summary: `${name} links to other nodes again` }
    },
  }),
  action({
    name: 'dial',
    title: 'Link to a node',
    description: 'Make a node connect to another node now',
    done: 'linked',
    permission: 'administer',
    endsWithProcess: true,
    isRare: true,
    input: {
      url: Type.String({
        description: 'Name or URL of the other node, such as ws://10.0.0.2:7400',
        minLength: 1,
        maxLength: URL_LENGTH_MAX,
      }),
    },
    preview(control, { input, name }) {
      const url = urlOf(control, input.url)
      return isLinked(control, url)
        ? `${name} is linked with ${input.url} already`
        : `${name} dials ${input.url}, and has ${counted(linksOf(control.running).length, 'link')} now`
    },
    async run(control, { input, name }): Promise<ActionOutcome> {
      const url = urlOf(control, input.url)
      if (isLinked(control, url))
        return {
          status: 'unchanged',
          summary: `${name} is linked with ${maskCredentials(input.url)} already`,
        }
      const outcome = await control.running.fabric.dialing.dial(url, 'cluster_get_or_open')
      if (outcome.kind === 'stopped') throw new Error('this node is shutting down')
      if (outcome.kind !== 'linked')
        throw new Error(maskCredentials(`${input.url}: ${outcome.error}`))
      return {
        summary: `${name} is linked with ${outcome.nodeId}`,
        details: { node_id: outcome.nodeId, links: linksOf(control.running).length },
        undo: { action: 'disconnect', input: { peer: outcome.nodeId } },
      }
    },
  }),
  action({
    name: 'disconnect',
    title: 'Close a link',
    description:
      'Close the link between two nodes, for example if it hangs. The link is reopened if the fabric needs it',
    done: 'disconnected',
    permission: 'administer',
    endsWithProcess: true,
    isRare: true,
    input: { peer: Type.String({ description: 'Name or URL of the other node', minLength: 1 }) },
    preview(control, { input, isForced, name }) {
      const id = linkedPeer(control, input.peer, isForced)
      const { sender } = control.running.fabric.peers
      const left = linksOf(control.running).length - 1
      return `${name} closes its link to ${input.peer} with ${counted(sender.bufferedBytes(id) ?? 0, 'unsent byte')}, and keeps ${counted(left, 'other')}`
    },
    run(control, { input, isForced, name, reason }) {
      const id = linkedPeer(control, input.peer, isForced)
      const why = reason === null ? '' : `: ${reason}`
      control.running.fabric.peers.disconnect(id, `closed by an operator${why}`)
      const links = linksOf(control.running).length
      return {
        summary: `${name} closed its link to ${input.peer}, and has ${counted(links, 'link')} left`,
        details: { node_id: id, links },
        undo: { action: 'dial', input: { url: id } },
      }
    },
  }),
  action({
    name: 'refresh-catalog',
    title: 'Compare catalogs',
    description:
      'Make a node re-announce everything it offers, and fetch the announcements it missed from other nodes',
    done: 'brought up to date',
    permission: 'operate',
    endsWithProcess: true,
    isRare: true,
    preview({ running }, { name }) {
      const entries = running.fabric.catalog.entriesOf(running.nodeId).length
      return `${name} announces ${counted(entries, 'thing')} again, and asks ${counted(linksOf(running).length, 'node')} for theirs`
    },
    async run({ running }, { name }) {
      const { announcer, catalog, sync } = running.fabric
      const entriesOfOthers = (): number => {
        let count = 0
        catalog.each(
          () => count++,
          (id) => id !== running.nodeId,
        )
        return count
      }
      const before = entriesOfOthers()
      const announced = announcer.announceAgain()
      await sync.barrier()
      const known = entriesOfOthers()
      return {
        summary: `${name} announced ${counted(announced, 'thing')} again, and knows ${known} of others, ${before} before`,
        details: { announced, known, known_before: before },
        undo: null,
      }
    },
  }),
]

function linksOf({ fabric }: NodeControl['running']): readonly string[] {
  return [...fabric.peers.sender.connected()]
}

function isLinked({ running }: NodeControl, id: string): boolean {
  return running.fabric.peers.sender.isConnected(running.fabric.peers.resolve(id))
}

/**
 * @throws {Error} If the node is detached, or if `asked` is this node or is neither a known node
 *   nor an address.
 */
function urlOf({ nodes, running }: NodeControl, asked: string): string {
  if (running.fabric.isDetached)
    throw new Error('this node is detached, and links to none: attach it first')
  const known = resolveNode(nodes, asked)
  if (known === running.nodeId) throw new Error(`${asked} is this node itself`)
  if (known !== undefined) return known
  // Check the port with a pattern, because `URL` drops a scheme's default port, as in
  // wss://oak.example:443.
  const hasPort = /^(?:wss?|tcps?):\/\/[^/?#]+:\d+(?:[/?#]|$)/i.test(asked)
  if (hasPort && URL.canParse(asked)) return asked
  throw new Error(`${asked} is neither a known node nor an address such as ws://10.0.0.2:7400`)
}

/**
 * @throws {Error} If there is no link to the peer.
 * @throws {NeededError} If it is the node's only link and the action is not forced.
 */
function linkedPeer(control: NodeControl, asked: string, isForced: boolean): string {
  const id = control.running.fabric.peers.resolve(resolveNode(control.nodes, asked) ?? asked)
  const links = linksOf(control.running)
  if (!links.includes(id))
    throw new Error(
      links.length === 0
        ? `there is no link to ${asked}, nor to any other node`
        : `there is no link to ${asked}, but ${links.length}: ${links.slice(0, LINKS_NAMED).join(', ')}`,
    )
  if (links.length === 1 && !isForced)
    throw new NeededError(`it is the only link of this node, which would be isolated without it`)
  return id
}
