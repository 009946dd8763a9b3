# A search or a crash test as an Indexed Job, for Kubernetes 1.29 or later. It needs
#
# - the image `ordeal-mine`: that of Ordeal, with your system and its manifest in /mine;
# - the claim `ordeal-results`, which all machines can write to (ReadWriteMany).
#
# `kubectl create -f job.yaml` prints the Job's NAME. Afterwards, on the same volume: ordeal merge /results/NAME/*
apiVersion: batch/v1
kind: Job
metadata:
  # Each Job gets a new name, and so a new folder.
  generateName: ordeal-
spec:
  completionMode: Indexed
  # The same number as ORDEAL_PARTS below.
  completions: 20
  parallelism: 20
  backoffLimitPerIndex: 4
  # A part never runs beside its predecessor.
  podReplacementPolicy: Failed
  podFailurePolicy:
    rules:
      # An evicted part continues, however often that happens.
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
      # A violation, or bad usage: another try would change nothing. The other parts go on.
      - action: FailIndex
        onExitCodes: {containerName: ordeal, operator: In, values: [1, 2]}
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      containers:
        - name: ordeal
          image: ordeal-mine
          imagePullPolicy: IfNotPresent
          args:
            - search # or crash-test
            - --shard=auto
            - --out=/results/$(JOB_NAME)/$(JOB_COMPLETION_INDEX)
            - --target=/mine
            - --budget=4h
          env:
            - name: ORDEAL_PARTS
              value: "20"
            - name: JOB_NAME
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}
          # Without a device plugin, only a privileged container gets /dev/fuse.
          securityContext: {privileged: true, runAsUser: 0}
          resources:
            limits: {cpu: "4", memory: 8Gi}
          volumeMounts:
            - {name: results, mountPath: /results}
      volumes:
        - name: results
          persistentVolumeClaim: {claimName: ordeal-results}
