/** The lines that the `npm start` tour prints, regardless of where its nodes run. */
export const TOUR_LINES: readonly RegExp[] = [
  /^ {2}add\(2, 3\) +-> 5$/m,
  /^ {2}primes\(2000000\), in a worker +-> 148933$/m,
  /^ {2}level 2 +-> \{"plan":\{"item":"fig","order":52\}\}$/m,
  /^ {2}level 3 +-> \{"bill":67\.6\}$/m,
  /^ {4}train 1\.0\.0 on ws:\S+: version 1\.0\.0 does not satisfy '>=2'; does not offer the resource 'gpu-7'$/m,
  /^ {2}front receives orders\.eu\.created +-> \{"order":\d+,/m,
  /^ {2}route to gamma: alpha - beta - gamma, next node ws:\S+, from path_vector$/m,
  /^ {2}depot killed \(SIGKILL\): front removed it from its list after \d+ ms$/m,
  /^ {2}train\("resnet"\), through till +-> "resnet, trained on gpu-0"$/m,
  /^ {2}till stopped with a GOODBYE: removed after \d+ ms\. Beta is gone, and so is the bridge to gamma$/m,
  /^ {2}train\("resnet"\) +-> \{"error":"fabric_forward_failed","command":"train","target_cluster":"gamma","reason":"no_fabric_path"\}$/m,
  /^ {2}both restarted, and known again after \d+ ms$/m,
  /^ {2}train\("resnet"\) +-> "resnet, trained on gpu-0"$/m,
  /^ {2}queue_send\("orders"\), to depot +-> \{"success":true\}$/m,
  /^ {2}depot delivers the order +-> \{"order":3,"item":"pear"\}$/m,
]
