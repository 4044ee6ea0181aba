/**
 * How an explanation refers to the node that gives it. The reason of an explanation may begin with
 * this phrase, and a dashboard then shows the node's id in its place. Systems of applications rely
 * on that too, so the wording is part of the contract.
 */
export const THIS_NODE = 'this node'

/** Rewrites the reason of an explanation for a reader who may be connected to another node. */
export function withNodeNamed(reason: string, nodeId: string): string {
  return reason.replace(LEADING_THIS_NODE, () => nodeId)
}

const LEADING_THIS_NODE = new RegExp(`^${THIS_NODE}\\b`)
