# Machines, by node exporter. The names of the recorded series are those of kube-prometheus. docs/guides/alerts.md describes what
# to do about each alert.
#
# Alerts and sums leave out the exporter's pod, since it is replaced at times and a node may have two. `keep_firing_for` bridges
# the time without it.
groups:
  - name: node-usage
    rules:
      - record: instance:node_num_cpu:sum
        expr: count without (cpu, mode) (node_cpu_seconds_total{job="node-exporter", mode="idle"})
      # A ratio of two rates is also right during the first five minutes of a node, unlike 1 minus the idle rate.
      - record: instance:node_cpu_utilisation:rate5m
        expr: |
          sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[5m]))
            / sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter"}[5m]))
      - record: instance:node_load1_per_cpu:ratio
        expr: node_load1{job="node-exporter"} / instance:node_num_cpu:sum
      - record: instance:node_memory_utilisation:ratio
        expr: 1 - node_memory_MemAvailable_bytes{job="node-exporter"} / node_memory_MemTotal_bytes
      - record: instance:node_vmstat_pgmajfault:rate5m
        expr: rate(node_vmstat_pgmajfault{job="node-exporter"}[5m])
      # Disks, but not their partitions, loop devices or RAM disks.
      - record: instance_device:node_disk_io_time_seconds:rate5m
        expr: rate(node_disk_io_time_seconds_total{job="node-exporter", device!~"(loop|ram|zram|sr|fd)[0-9]+"}[5m])
      - record: instance_device:node_disk_io_time_weighted_seconds:rate5m
        expr: rate(node_disk_io_time_weighted_seconds_total{job="node-exporter", device!~"(loop|ram|zram|sr|fd)[0-9]+"}[5m])
      - record: instance:node_network_receive_bytes_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_receive_bytes_total{job="node-exporter", device!="lo"}[5m]))
      - record: instance:node_network_transmit_bytes_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_transmit_bytes_total{job="node-exporter", device!="lo"}[5m]))
      - record: instance:node_network_receive_drop_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_receive_drop_total{job="node-exporter", device!="lo"}[5m]))
      - record: instance:node_network_transmit_drop_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_transmit_drop_total{job="node-exporter", device!="lo"}[5m]))
      # Without the interfaces of pods.
      - record: instance:node_network_receive_bytes_physical:rate5m
        expr: sum without (device) (rate(node_network_receive_bytes_total{job="node-exporter", device!~"lo|veth.+"}[5m]))
      - record: instance:node_network_transmit_bytes_physical:rate5m
        expr: sum without (device) (rate(node_network_transmit_bytes_total{job="node-exporter", device!~"lo|veth.+"}[5m]))
      - record: instance:node_network_receive_drop_physical:rate5m
        expr: sum without (device) (rate(node_network_receive_drop_total{job="node-exporter", device!~"lo|veth.+"}[5m]))
      - record: instance:node_network_transmit_drop_physical:rate5m
        expr: sum without (device) (rate(node_network_transmit_drop_total{job="node-exporter", device!~"lo|veth.+"}[5m]))

  # The same by the name of the Kubernetes node, and for the whole cluster.
  - name: node-kubernetes
    rules:
      - record: node:node_num_cpu:sum
        expr: max by (node) (instance:node_num_cpu:sum)
      - record: node:node_cpu_utilization:ratio_rate5m
        expr: avg by (node) (instance:node_cpu_utilisation:rate5m)
      - record: cluster:node_cpu:sum_rate5m
        expr: sum(max by (instance) (instance:node_cpu_utilisation:rate5m * instance:node_num_cpu:sum))
      - record: cluster:node_cpu:ratio_rate5m
        expr: cluster:node_cpu:sum_rate5m / sum(max by (instance) (instance:node_num_cpu:sum))
      - record: cluster:node_cpu:ratio
        expr: cluster:node_cpu:sum_rate5m / sum(max by (instance) (instance:node_num_cpu:sum))
      - record: ":node_memory_MemAvailable_bytes:sum"
        expr: sum(max by (instance) (node_memory_MemAvailable_bytes{job="node-exporter"}))

  - name: node-alerts
    rules:
      - alert: NodeFilesystemAlmostOutOfSpace
        expr: |
          max without (namespace, pod) (
            node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
              / (node_filesystem_size_bytes > 0) < 0.05
              and node_filesystem_readonly == 0
          )
        for: 30m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }}: {{ $labels.mountpoint }} has {{ $value | humanizePercentage }} of its space left"
          description: >-
            Writes fail when it is full, and the kubelet may evict pods before.
            Free space on {{ $labels.device }}, for example by deleting unused images and old logs.
          runbook_url: "{{ $externalURL }}/runbooks/nodefilesystemalmostoutofspace"
      - alert: NodeFilesystemAlmostOutOfSpace
        expr: |
          max without (namespace, pod) (
            node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
              / (node_filesystem_size_bytes > 0) < 0.03
              and node_filesystem_readonly == 0
          )
        for: 5m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }}: {{ $labels.mountpoint }} has {{ $value | humanizePercentage }} of its space left"
          description: >-
            Writes fail when it is full, and the kubelet may evict pods before.
            Free space on {{ $labels.device }}, for example by deleting unused images and old logs.
          runbook_url: "{{ $externalURL }}/runbooks/nodefilesystemalmostoutofspace"
      - alert: NodeFilesystemSpaceFillingUp
        expr: |
          max without (namespace, pod) (
            node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
              / (node_filesystem_size_bytes > 0) < 0.2
              and ignoring (namespace, pod) predict_linear(node_filesystem_avail_bytes[6h], 24 * 3600) < 0
              and node_filesystem_readonly == 0
          )
        for: 1h
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }}: {{ $labels.mountpoint }} will be full within a day"
          description: "Writes will then fail. Find what grows with `du -x {{ $labels.mountpoint }}` on {{ $labels.instance }}."
          runbook_url: "{{ $externalURL }}/runbooks/nodefilesystemspacefillingup"
      - alert: NodeFilesystemAlmostOutOfFiles
        expr: |
          max without (namespace, pod) (
            node_filesystem_files_free{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
              / (node_filesystem_files > 0) < 0.05
              and node_filesystem_readonly == 0
          )
        for: 30m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }}: {{ $labels.mountpoint }} has {{ $value | humanizePercentage }} of its inodes left"
          description: >-
            Without inodes, no file can be created, even if there is space.
            Find the small files with `du -x --inodes {{ $labels.mountpoint }}` on {{ $labels.instance }}.
          runbook_url: "{{ $externalURL }}/runbooks/nodefilesystemalmostoutoffiles"
      - alert: NodeMemoryHighUtilization
        expr: max without (namespace, pod) (instance:node_memory_utilisation:ratio > 0.9)
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"
          description: "Pods may soon be evicted or killed. Move pods away from {{ $labels.instance }}, and set memory requests where they are missing."
          runbook_url: "{{ $externalURL }}/runbooks/nodememoryhighutilization"
      - alert: NodeSystemSaturation
        expr: max without (namespace, pod) (instance:node_load1_per_cpu:ratio > 2)
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} has a load of {{ $value | humanize }} for each CPU"
          description: "Processes wait, so that all pods of the node are slow. Check whether {{ $labels.instance }} lacks CPU time or waits for a disk."
          runbook_url: "{{ $externalURL }}/runbooks/nodesystemsaturation"
      - alert: NodeDiskIOSaturation
        expr: max without (namespace, pod) (instance_device:node_disk_io_time_weighted_seconds:rate5m > 10)
        for: 30m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }}: {{ $value | humanize }} requests wait for disk {{ $labels.device }} on average"
          description: "Everything that uses this disk is slow. Find the pod that reads or writes most on {{ $labels.instance }}."
          runbook_url: "{{ $externalURL }}/runbooks/nodediskiosaturation"
      - alert: NodeNetworkErrors
        expr: |
          max without (namespace, pod) (
            (rate(node_network_receive_errs_total{job="node-exporter"}[5m]) + rate(node_network_transmit_errs_total[5m]))
              / (rate(node_network_receive_packets_total[5m]) + rate(node_network_transmit_packets_total[5m]))
              > 0.01
          )
        for: 1h
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }}: {{ $value | humanizePercentage }} of the packets of {{ $labels.device }} have errors"
          description: "Connections of the node are slow or break. Check the cable, the driver and the MTU of {{ $labels.device }}."
          runbook_url: "{{ $externalURL }}/runbooks/nodenetworkerrors"
      - alert: NodeClockNotSynchronising
        expr: |
          max without (namespace, pod) (
            min_over_time(node_timex_sync_status{job="node-exporter"}[5m]) == 0
              and node_timex_maxerror_seconds >= 16
          )
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of node {{ $labels.instance }} is not synchronised"
          description: >-
            The clock drifts, which makes timestamps and the checks of certificates wrong.
            Check chronyd or systemd-timesyncd on {{ $labels.instance }}.
          runbook_url: "{{ $externalURL }}/runbooks/nodeclocknotsynchronising"
      - alert: NodeHighNumberConntrackEntriesUsed
        expr: max without (namespace, pod) (node_nf_conntrack_entries{job="node-exporter"} / node_nf_conntrack_entries_limit > 0.75)
        for: 5m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connection tracking entries"
          description: "When the table is full, new connections fail. Raise net.netfilter.nf_conntrack_max on {{ $labels.instance }}."
          runbook_url: "{{ $externalURL }}/runbooks/nodehighnumberconntrackentriesused"
      - alert: NodeFileDescriptorLimit
        expr: max without (namespace, pod) (node_filefd_allocated{job="node-exporter"} / node_filefd_maximum > 0.9)
        for: 15m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: "At the limit, no process can open a file or a connection. Find the process on {{ $labels.instance }} that has the most open files."
          runbook_url: "{{ $externalURL }}/runbooks/nodefiledescriptorlimit"
