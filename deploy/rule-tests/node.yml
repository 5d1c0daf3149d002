# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
rule_files: [../base/rules/node.rules.yml]
group_eval_order: [node-usage, node-kubernetes, node-alerts]
tests:
  - name: NodeFilesystemAlmostOutOfSpace
    input_series:
      - {series: 'node_filesystem_avail_bytes{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 2x40 5x9}
      - {series: 'node_filesystem_size_bytes{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 100x50}
      - {series: 'node_filesystem_readonly{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 0x50}
    alert_rule_test:
      - {alertname: NodeFilesystemAlmostOutOfSpace, eval_time: 4m}
      - alertname: NodeFilesystemAlmostOutOfSpace
        eval_time: 40m
        exp_alerts:
          - exp_labels: {fstype: ext4, instance: node-1, job: node-exporter, mountpoint: "/", severity: critical}
            exp_annotations: {summary: "Node node-1: / has 2% of its space left"}
          - exp_labels: {fstype: ext4, instance: node-1, job: node-exporter, mountpoint: "/", severity: warning}
            exp_annotations: {summary: "Node node-1: / has 2% of its space left"}
      - {alertname: NodeFilesystemAlmostOutOfSpace, eval_time: 50m}
  - name: NodeFilesystemSpaceFillingUp
    input_series:
      - {series: 'node_filesystem_avail_bytes{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 190-1x70 200x9}
      - {series: 'node_filesystem_size_bytes{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 1000x80}
      - {series: 'node_filesystem_readonly{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 0x80}
    alert_rule_test:
      - {alertname: NodeFilesystemSpaceFillingUp, eval_time: 59m}
      - alertname: NodeFilesystemSpaceFillingUp
        eval_time: 70m
        exp_alerts:
          - exp_labels: {fstype: ext4, instance: node-1, job: node-exporter, mountpoint: "/", severity: warning}
            exp_annotations: {summary: "Node node-1: / will be full within a day"}
      - {alertname: NodeFilesystemSpaceFillingUp, eval_time: 80m}
  - name: NodeFilesystemAlmostOutOfFiles
    input_series:
      - {series: 'node_filesystem_files_free{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 4x40 5x9}
      - {series: 'node_filesystem_files{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 100x50}
      - {series: 'node_filesystem_readonly{job="node-exporter", instance="node-1", mountpoint="/", fstype="ext4"}', values: 0x50}
    alert_rule_test:
      - {alertname: NodeFilesystemAlmostOutOfFiles, eval_time: 29m}
      - alertname: NodeFilesystemAlmostOutOfFiles
        eval_time: 40m
        exp_alerts:
          - exp_labels: {fstype: ext4, instance: node-1, job: node-exporter, mountpoint: "/", severity: warning}
            exp_annotations: {summary: "Node node-1: / has 4% of its inodes left"}
      - {alertname: NodeFilesystemAlmostOutOfFiles, eval_time: 50m}
  - name: NodeMemoryHighUtilization
    input_series:
      - {series: 'node_memory_MemAvailable_bytes{job="node-exporter", instance="node-1"}', values: 9x25 11x9}
      - {series: 'node_memory_MemTotal_bytes{job="node-exporter", instance="node-1"}', values: 100x35}
    alert_rule_test:
      - {alertname: NodeMemoryHighUtilization, eval_time: 14m}
      - alertname: NodeMemoryHighUtilization
        eval_time: 25m
        exp_alerts:
          - exp_labels: {instance: node-1, job: node-exporter, severity: warning}
            exp_annotations: {summary: "Node node-1 uses 91% of its memory"}
      - {alertname: NodeMemoryHighUtilization, eval_time: 35m}
  - name: NodeSystemSaturation
    input_series:
      - {series: 'node_load1{job="node-exporter", instance="node-1"}', values: 3x25 2x9}
      - {series: 'node_cpu_seconds_total{job="node-exporter", instance="node-1", cpu="0", mode="idle"}', values: 0+1x35}
    alert_rule_test:
      - {alertname: NodeSystemSaturation, eval_time: 14m}
      - alertname: NodeSystemSaturation
        eval_time: 25m
        exp_alerts:
          - exp_labels: {instance: node-1, job: node-exporter, severity: warning}
            exp_annotations: {summary: "Node node-1 has a load of 3 for each CPU"}
      - {alertname: NodeSystemSaturation, eval_time: 35m}
  - name: NodeDiskIOSaturation
    input_series:
      - {series: 'node_disk_io_time_weighted_seconds_total{job="node-exporter", instance="node-1", device="sda"}', values: 0+660x40 26940+540x9}
    alert_rule_test:
      - {alertname: NodeDiskIOSaturation, eval_time: 29m}
      - alertname: NodeDiskIOSaturation
        eval_time: 40m
        exp_alerts:
          - exp_labels: {device: sda, instance: node-1, job: node-exporter, severity: warning}
            exp_annotations: {summary: "Node node-1: 11 requests wait for disk sda on average"}
      - {alertname: NodeDiskIOSaturation, eval_time: 50m}
  - name: NodeNetworkErrors
    input_series:
      - {series: 'node_network_receive_errs_total{job="node-exporter", instance="node-1", device="eth0"}', values: 0+20x70 1409+9x9}
      - {series: 'node_network_transmit_errs_total{job="node-exporter", instance="node-1", device="eth0"}', values: 0x80}
      - {series: 'node_network_receive_packets_total{job="node-exporter", instance="node-1", device="eth0"}', values: 0+500x80}
      - {series: 'node_network_transmit_packets_total{job="node-exporter", instance="node-1", device="eth0"}', values: 0+500x80}
    alert_rule_test:
      - {alertname: NodeNetworkErrors, eval_time: 59m}
      - alertname: NodeNetworkErrors
        eval_time: 70m
        exp_alerts:
          - exp_labels: {device: eth0, instance: node-1, job: node-exporter, severity: warning}
            exp_annotations: {summary: "Node node-1: 2% of the packets of eth0 have errors"}
      - {alertname: NodeNetworkErrors, eval_time: 80m}
  - name: NodeClockNotSynchronising
    input_series:
      - {series: 'node_timex_sync_status{job="node-exporter", instance="node-1"}', values: 0x30}
      - {series: 'node_timex_maxerror_seconds{job="node-exporter", instance="node-1"}', values: 16x20 15x9}
    alert_rule_test:
      - {alertname: NodeClockNotSynchronising, eval_time: 9m}
      - alertname: NodeClockNotSynchronising
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: node-1, job: node-exporter, severity: warning}
            exp_annotations: {summary: "The clock of node node-1 is not synchronised"}
      - {alertname: NodeClockNotSynchronising, eval_time: 30m}
  - name: NodeHighNumberConntrackEntriesUsed
    input_series:
      - {series: 'node_nf_conntrack_entries{job="node-exporter", instance="node-1"}', values: 76x15 75x9}
      - {series: 'node_nf_conntrack_entries_limit{job="node-exporter", instance="node-1"}', values: 100x25}
    alert_rule_test:
      - {alertname: NodeHighNumberConntrackEntriesUsed, eval_time: 4m}
      - alertname: NodeHighNumberConntrackEntriesUsed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: node-1, job: node-exporter, severity: warning}
            exp_annotations: {summary: "Node node-1 uses 76% of its connection tracking entries"}
      - {alertname: NodeHighNumberConntrackEntriesUsed, eval_time: 25m}
  - name: NodeFileDescriptorLimit
    input_series:
      - {series: 'node_filefd_allocated{job="node-exporter", instance="node-1"}', values: 91x25 90x9}
      - {series: 'node_filefd_maximum{job="node-exporter", instance="node-1"}', values: 100x35}
    alert_rule_test:
      - {alertname: NodeFileDescriptorLimit, eval_time: 14m}
      - alertname: NodeFileDescriptorLimit
        eval_time: 25m
        exp_alerts:
          - exp_labels: {instance: node-1, job: node-exporter, severity: critical}
            exp_annotations: {summary: "Node node-1 uses 91% of its file descriptors"}
      - {alertname: NodeFileDescriptorLimit, eval_time: 35m}
