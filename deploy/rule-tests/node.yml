# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
# The pod of node exporter is replaced while the alert fires: its series end, and those of a new pod begin three minutes later.
rule_files: [../base/rules/node.rules.yml]
group_eval_order: [node-usage, node-kubernetes, node-alerts]
tests:
  - name: NodeFilesystemAlmostOutOfSpace
    input_series:
      - {series: 'node_filesystem_avail_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 2x35 stale}
      - {series: 'node_filesystem_avail_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x39 2x11 5x12}
      - {series: 'node_filesystem_size_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 100x35 stale}
      - {series: 'node_filesystem_size_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x39 100x23}
      - {series: 'node_filesystem_readonly{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0x35 stale}
      - {series: 'node_filesystem_readonly{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x39 0x23}
    alert_rule_test:
      - {alertname: NodeFilesystemAlmostOutOfSpace, eval_time: 4m}
      - alertname: NodeFilesystemAlmostOutOfSpace
        eval_time: 38m
        exp_alerts: &NodeFilesystemAlmostOutOfSpace
          - exp_labels: {device: /dev/sda1, fstype: ext4, mountpoint: /, instance: node-1, job: node-exporter, node: node-1, severity: critical}
            exp_annotations: &NodeFilesystemAlmostOutOfSpace-text
              summary: "Node node-1: / has 2% of its space left"
              description: "Writes fail when it is full, and the kubelet may evict pods before. Free space on /dev/sda1, for example by deleting unused images and old logs."
              runbook_url: /runbooks/nodefilesystemalmostoutofspace
          - exp_labels: {device: /dev/sda1, fstype: ext4, mountpoint: /, instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations: *NodeFilesystemAlmostOutOfSpace-text
      - {alertname: NodeFilesystemAlmostOutOfSpace, eval_time: 50m, exp_alerts: *NodeFilesystemAlmostOutOfSpace}
      - {alertname: NodeFilesystemAlmostOutOfSpace, eval_time: 62m}
  - name: NodeFilesystemSpaceFillingUp
    input_series:
      - {series: 'node_filesystem_avail_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 190-1x65 stale}
      - {series: 'node_filesystem_avail_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x69 121-1x11 210+100x12}
      - {series: 'node_filesystem_size_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 1000x65 stale}
      - {series: 'node_filesystem_size_bytes{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x69 1000x23}
      - {series: 'node_filesystem_readonly{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0x65 stale}
      - {series: 'node_filesystem_readonly{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x69 0x23}
    alert_rule_test:
      - {alertname: NodeFilesystemSpaceFillingUp, eval_time: 59m}
      - alertname: NodeFilesystemSpaceFillingUp
        eval_time: 68m
        exp_alerts: &NodeFilesystemSpaceFillingUp
          - exp_labels: {device: /dev/sda1, fstype: ext4, mountpoint: /, instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1: / will be full within a day"
              description: "Writes will then fail. Find what grows with `du -x /` on node-1."
              runbook_url: /runbooks/nodefilesystemspacefillingup
      - {alertname: NodeFilesystemSpaceFillingUp, eval_time: 80m, exp_alerts: *NodeFilesystemSpaceFillingUp}
      - {alertname: NodeFilesystemSpaceFillingUp, eval_time: 92m}
  - name: NodeFilesystemAlmostOutOfFiles
    input_series:
      - {series: 'node_filesystem_files_free{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 4x35 stale}
      - {series: 'node_filesystem_files_free{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x39 4x11 5x12}
      - {series: 'node_filesystem_files{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 100x35 stale}
      - {series: 'node_filesystem_files{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x39 100x23}
      - {series: 'node_filesystem_readonly{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0x35 stale}
      - {series: 'node_filesystem_readonly{device="/dev/sda1", device_error="", fstype="ext4", mountpoint="/", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x39 0x23}
    alert_rule_test:
      - {alertname: NodeFilesystemAlmostOutOfFiles, eval_time: 29m}
      - alertname: NodeFilesystemAlmostOutOfFiles
        eval_time: 38m
        exp_alerts: &NodeFilesystemAlmostOutOfFiles
          - exp_labels: {device: /dev/sda1, fstype: ext4, mountpoint: /, instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1: / has 4% of its inodes left"
              description: "Without inodes, no file can be created, even if there is space. Find the small files with `du -x --inodes /` on node-1."
              runbook_url: /runbooks/nodefilesystemalmostoutoffiles
      - {alertname: NodeFilesystemAlmostOutOfFiles, eval_time: 50m, exp_alerts: *NodeFilesystemAlmostOutOfFiles}
      - {alertname: NodeFilesystemAlmostOutOfFiles, eval_time: 62m}
  - name: NodeMemoryHighUtilization
    input_series:
      - {series: 'node_memory_MemAvailable_bytes{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 9x20 stale}
      - {series: 'node_memory_MemAvailable_bytes{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x24 9x11 11x12}
      - {series: 'node_memory_MemTotal_bytes{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 100x20 stale}
      - {series: 'node_memory_MemTotal_bytes{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x24 100x23}
    alert_rule_test:
      - {alertname: NodeMemoryHighUtilization, eval_time: 14m}
      - alertname: NodeMemoryHighUtilization
        eval_time: 23m
        exp_alerts: &NodeMemoryHighUtilization
          - exp_labels: {instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1 uses 91% of its memory"
              description: "Pods may soon be evicted or killed. Move pods away from node-1, and set memory requests where they are missing."
              runbook_url: /runbooks/nodememoryhighutilization
      - {alertname: NodeMemoryHighUtilization, eval_time: 35m, exp_alerts: *NodeMemoryHighUtilization}
      - {alertname: NodeMemoryHighUtilization, eval_time: 47m}
  - name: NodeSystemSaturation
    input_series:
      - {series: 'node_load1{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 3x20 stale}
      - {series: 'node_load1{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x24 3x11 2x12}
      - {series: 'node_cpu_seconds_total{cpu="0", mode="idle", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0+1x20 stale}
      - {series: 'node_cpu_seconds_total{cpu="0", mode="idle", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x24 24+1x11 36+1x12}
    alert_rule_test:
      - {alertname: NodeSystemSaturation, eval_time: 14m}
      - alertname: NodeSystemSaturation
        eval_time: 23m
        exp_alerts: &NodeSystemSaturation
          - exp_labels: {instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1 has a load of 3 for each CPU"
              description: "Processes wait, so that all pods of the node are slow. Check whether node-1 lacks CPU time or waits for a disk."
              runbook_url: /runbooks/nodesystemsaturation
      - {alertname: NodeSystemSaturation, eval_time: 35m, exp_alerts: *NodeSystemSaturation}
      - {alertname: NodeSystemSaturation, eval_time: 47m}
  - name: NodeDiskIOSaturation
    input_series:
      - {series: 'node_disk_io_time_weighted_seconds_total{device="sda", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0+660x35 stale}
      - {series: 'node_disk_io_time_weighted_seconds_total{device="sda", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x39 25740+660x11 33540+540x15}
    alert_rule_test:
      - {alertname: NodeDiskIOSaturation, eval_time: 29m}
      - alertname: NodeDiskIOSaturation
        eval_time: 38m
        exp_alerts: &NodeDiskIOSaturation
          - exp_labels: {device: sda, instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1: 11 requests wait for disk sda on average"
              description: "Everything that uses this disk is slow. Find the pod that reads or writes most on node-1."
              runbook_url: /runbooks/nodediskiosaturation
      - {alertname: NodeDiskIOSaturation, eval_time: 50m, exp_alerts: *NodeDiskIOSaturation}
      - {alertname: NodeDiskIOSaturation, eval_time: 65m}
  - name: NodeNetworkErrors
    input_series:
      - {series: 'node_network_receive_errs_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0+20x65 stale}
      - {series: 'node_network_receive_errs_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x69 1380+20x11 1609+9x15}
      - {series: 'node_network_transmit_errs_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0x65 stale}
      - {series: 'node_network_transmit_errs_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x69 0x26}
      - {series: 'node_network_receive_packets_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0+500x65 stale}
      - {series: 'node_network_receive_packets_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x69 34500+500x11 40500+500x15}
      - {series: 'node_network_transmit_packets_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0+500x65 stale}
      - {series: 'node_network_transmit_packets_total{device="eth0", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x69 34500+500x11 40500+500x15}
    alert_rule_test:
      - {alertname: NodeNetworkErrors, eval_time: 59m}
      - alertname: NodeNetworkErrors
        eval_time: 68m
        exp_alerts: &NodeNetworkErrors
          - exp_labels: {device: eth0, instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1: 2% of the packets of eth0 have errors"
              description: "Connections of the node are slow or break. Check the cable, the driver and the MTU of eth0."
              runbook_url: /runbooks/nodenetworkerrors
      - {alertname: NodeNetworkErrors, eval_time: 80m, exp_alerts: *NodeNetworkErrors}
      - {alertname: NodeNetworkErrors, eval_time: 95m}
  - name: NodeClockNotSynchronising
    input_series:
      - {series: 'node_timex_sync_status{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0x15 stale}
      - {series: 'node_timex_sync_status{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x19 0x23}
      - {series: 'node_timex_maxerror_seconds{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 16x15 stale}
      - {series: 'node_timex_maxerror_seconds{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x19 16x11 15x12}
    alert_rule_test:
      - {alertname: NodeClockNotSynchronising, eval_time: 9m}
      - alertname: NodeClockNotSynchronising
        eval_time: 18m
        exp_alerts: &NodeClockNotSynchronising
          - exp_labels: {instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "The clock of node node-1 is not synchronised"
              description: "The clock drifts, which makes timestamps and the checks of certificates wrong. Check chronyd or systemd-timesyncd on node-1."
              runbook_url: /runbooks/nodeclocknotsynchronising
      - {alertname: NodeClockNotSynchronising, eval_time: 30m, exp_alerts: *NodeClockNotSynchronising}
      - {alertname: NodeClockNotSynchronising, eval_time: 42m}
  - name: NodeHighNumberConntrackEntriesUsed
    input_series:
      - {series: 'node_nf_conntrack_entries{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 76x10 stale}
      - {series: 'node_nf_conntrack_entries{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x14 76x11 75x12}
      - {series: 'node_nf_conntrack_entries_limit{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 100x10 stale}
      - {series: 'node_nf_conntrack_entries_limit{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x14 100x23}
    alert_rule_test:
      - {alertname: NodeHighNumberConntrackEntriesUsed, eval_time: 4m}
      - alertname: NodeHighNumberConntrackEntriesUsed
        eval_time: 13m
        exp_alerts: &NodeHighNumberConntrackEntriesUsed
          - exp_labels: {instance: node-1, job: node-exporter, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1 uses 76% of its connection tracking entries"
              description: "When the table is full, new connections fail. Raise net.netfilter.nf_conntrack_max on node-1."
              runbook_url: /runbooks/nodehighnumberconntrackentriesused
      - {alertname: NodeHighNumberConntrackEntriesUsed, eval_time: 25m, exp_alerts: *NodeHighNumberConntrackEntriesUsed}
      - {alertname: NodeHighNumberConntrackEntriesUsed, eval_time: 37m}
  - name: NodeFileDescriptorLimit
    input_series:
      - {series: 'node_filefd_allocated{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 91x20 stale}
      - {series: 'node_filefd_allocated{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x24 91x11 90x12}
      - {series: 'node_filefd_maximum{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 100x20 stale}
      - {series: 'node_filefd_maximum{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x24 100x23}
    alert_rule_test:
      - {alertname: NodeFileDescriptorLimit, eval_time: 14m}
      - alertname: NodeFileDescriptorLimit
        eval_time: 23m
        exp_alerts: &NodeFileDescriptorLimit
          - exp_labels: {instance: node-1, job: node-exporter, node: node-1, severity: critical}
            exp_annotations:
              summary: "Node node-1 uses 91% of its file descriptors"
              description: "At the limit, no process can open a file or a connection. Find the process on node-1 that has the most open files."
              runbook_url: /runbooks/nodefiledescriptorlimit
      - {alertname: NodeFileDescriptorLimit, eval_time: 35m, exp_alerts: *NodeFileDescriptorLimit}
      - {alertname: NodeFileDescriptorLimit, eval_time: 47m}
  - name: two exporters on a node count it once
    input_series:
      - {series: 'node_cpu_seconds_total{cpu="0", mode="idle", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0+45x10}
      - {series: 'node_cpu_seconds_total{cpu="0", mode="idle", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: 0+45x10}
      - {series: 'node_cpu_seconds_total{cpu="0", mode="user", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 0+15x10}
      - {series: 'node_cpu_seconds_total{cpu="0", mode="user", job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: 0+15x10}
      - {series: 'node_memory_MemAvailable_bytes{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 9x10}
      - {series: 'node_memory_MemAvailable_bytes{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: 9x10}
    promql_expr_test:
      - expr: 'node:node_num_cpu:sum + 0'
        eval_time: 10m
        exp_samples:
          - {labels: '{node="node-1"}', value: 1}
      - expr: 'cluster:node_cpu:sum_rate5m + 0'
        eval_time: 10m
        exp_samples:
          - {labels: '{}', value: 0.25}
      - expr: 'cluster:node_cpu:ratio + 0'
        eval_time: 10m
        exp_samples:
          - {labels: '{}', value: 0.25}
      - expr: ':node_memory_MemAvailable_bytes:sum + 0'
        eval_time: 10m
        exp_samples:
          - {labels: '{}', value: 9}
