/**
 * The phrases that carry data inside a message, because their channel has no field for it: the
 * reason of a WebSocket close, the refusal of a link, the details of a failed call. Other nodes
 * and clients, also those of Python, write and read them, so their wording is part of the protocol.
 *
 * Each phrase is written and read only here. Everything else in a message may be reworded. Queues
 * have codes instead, and read the texts of Python nodes in systems/queue-refusals.ts. One more
 * phrase, `NODE_STOPPED_TEXT`, is in base/time/retry.ts, because its reader is below this layer.
 */

interface FixedText<Data> {
  write(data: Data): string
  /** Returns undefined if the message does not contain the phrase. */
  read(message: string): Data | undefined
}

const numberIn = (form: RegExp, message: string): number | undefined => {
  const digits = form.exec(message)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** The size limit in bytes, as the reason for closing a connection. */
export const SIZE_LIMIT_TEXT: FixedText<number> = {
  write: (bytes) => `Message too large: over ${bytes} bytes`,
  read: (message) => numberIn(/over (\d+) bytes/, message),
}

/** The seconds after which an overloaded node may be asked again. */
export const RETRY_AFTER_TEXT: FixedText<number> = {
  write: (seconds) => `retry after ${seconds} s`,
  read: (message) => numberIn(/retry after ([\d.]+) s/, message),
}

/** The members of a coordination group that a node cannot reach. */
export const UNREACHED_MEMBERS_TEXT: FixedText<readonly string[]> = {
  write: (members) => `(out of reach: ${members.join(', ')})`,
  read: (message) =>
    /^([^)]+)\)/.exec(String(message).split('out of reach: ', 2)[1] ?? '')?.[1]?.split(', '),
}

/** The function that the node with a queue does not have. */
export const MISSING_FUNCTION_TEXT: FixedText<string> = {
  write: (fun) => `it offers no ${fun}`,
  read: (message) => /it offers no (\w+)/.exec(message)?.[1],
}

/** Why a cluster does not admit a request to one of its queues. Reading returns only the reason. */
export const REFUSED_BY_CLUSTER_TEXT = {
  write: (cluster: string, fun: string, reason: string): string =>
    `Cluster ${cluster} refuses ${fun} from other clusters: ${reason}`,
  read: (message: string): string | undefined =>
    / from other clusters: (\w{1,50})$/.exec(message)?.[1],
}

/** Why a node that is stopping refuses a link. */
export const NODE_STOPPING_TEXT = 'Node is shutting down'

/** The clusters of a node that refuses links from other clusters, and of the refused node. */
export const CLUSTER_MISMATCH_TEXT: FixedText<{ readonly local: string; readonly remote: string }> =
  {
    write: ({ local, remote }) => `cluster_id mismatch. Local: ${local}, Remote: ${remote}.`,
    read(message) {
      const [, local, remote = ''] =
        /cluster_id mismatch\. Local: (\S+), Remote: (\S*?)\.?(?: |$)/.exec(message) ?? []
      return local === undefined ? undefined : { local, remote }
    },
  }

/** The cluster whose call a node has refused by its rules for other clusters. */
export const FOREIGN_CALLER_TEXT: FixedText<string> = {
  write: (cluster) => `Node of cluster '${cluster}'`,
  read: (message) => /^Node of cluster '(.*?)'/.exec(message)?.[1],
}

/** The HTTP status with which a server refused a WebSocket connection. */
export const DIAL_STATUS_TEXT: FixedText<number> = {
  write: (status) => `answered ${status}`,
  read: (message) => numberIn(/answered (\d{3})\b/, message),
}

/** The run that failed, which the example of an error names in parentheses. */
export const FAILED_RUN_TEXT: FixedText<string> = {
  write: (id) => `run ${id}`,
  read: (message) => /^.*\(run ([^\s()]+)\)/s.exec(message)?.[1],
}

/** The stored description of a lock's holder that has not given one itself. */
export const LOCK_HOLDER_TEXT: FixedText<{ readonly program: string; readonly remote: string }> = {
  write: ({ program, remote }) => `${program} at ${remote}`,
  read(message) {
    const [, program, remote = ''] = /^(.*) at (\S+)$/s.exec(message) ?? []
    return program === undefined ? undefined : { program, remote }
  },
}

/** Why a node refuses a link after the connection was accepted. */
export const CREDENTIAL_TEXTS = {
  forClients: 'admits clients, not nodes',
  missing: 'a peer credential is required',
} as const

/**
 * Why a node refuses a link for now. It will admit the other node later, but it still remembers a
 * goodbye, or an operator has detached it.
 */
export const TEMPORARY_REFUSAL_TEXTS = {
  departed: 'Peer is marked departed',
  detached: 'Node is detached',
} as const

/** Returns whether a link was refused for a reason that passes without a restart. */
export function isTemporaryLinkRefusal(message: string): boolean {
  return Object.values(TEMPORARY_REFUSAL_TEXTS).some((text) => message.includes(text))
}

/** Returns whether a failed dial was refused for its credential, at the door or afterwards. */
export function isCredentialRefusal(message: string): boolean {
  const isAtDoor = DIAL_STATUS_TEXT.read(message) === 401
  return isAtDoor || Object.values(CREDENTIAL_TEXTS).some((text) => message.includes(text))
}

/** The reason with which the calls of a closed connection are aborted. */
export const CALLER_DISCONNECTED = 'the caller disconnected'

/** Follows the name of a queue that the sender's node does not know. */
export const UNKNOWN_QUEUE_TEXT = 'not found in fabric catalog'

/** The reason with which a node cancels a run at its deadline. Clients recognise this text. */
export const RUN_TIMED_OUT = 'it has not ended within its timeoutMs'

/** The error of a run begins like this if a step has caused it. */
export const FAILED_STEP = /^step '([^']{1,200})' failed: /
