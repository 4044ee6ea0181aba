/**
 * The workload of one publisher and its subscribers, in which a fixed number of publications await
 * their acknowledgement at any time. The measurement ends with the last delivery, so that no
 * contender gains by building up a backlog.
 */
export interface FanOutInput {
  readonly seconds: number
  readonly inFlight: number
}

export interface FanOutOperations {
  readonly [operation: string]: (input: never) => Promise<number>
  /** Runs the load and returns the deliveries per second, summed over all subscribers. */
  readonly deliveries: (input: FanOutInput) => Promise<number>
}

export interface FanOut {
  /** Must be called for each message that reaches a subscriber. */
  readonly delivered: () => void
  readonly operations: FanOutOperations
}

/** @param publish Publishes one message and calls the callback when it is acknowledged. */
export function fanOut(subscribers: number, publish: (acknowledged: () => void) => void): FanOut {
  let count = 0
  let expected = Number.POSITIVE_INFINITY
  let complete = (): void => {}

  return {
    delivered() {
      if (++count === expected) complete()
    },

    operations: {
      deliveries({ seconds, inFlight }) {
        count = 0
        expected = Number.POSITIVE_INFINITY
        const began = performance.now()
        const end = began + seconds * 1000
        let published = inFlight
        let waiting = inFlight
        return new Promise((resolve) => {
          complete = () => resolve((count * 1000) / (performance.now() - began))
          function acknowledged(): void {
            if (performance.now() < end) {
              published++
              publish(acknowledged)
            } else if (--waiting === 0) {
              expected = published * subscribers
              if (count === expected) complete()
            }
          }
          for (let i = 0; i < inFlight; i++) publish(acknowledged)
        })
      },
    },
  }
}
